import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { TopicName } from '@daybook/proto';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';

/** A request for server-sent events. */
export interface EventRequest {
  readonly topic: TopicName;
  readonly identity: Identity;
  readonly caller: Caller;
  readonly socket: Socket;
  /** The client has sent `Last-Event-ID`. */
  readonly isResumed: boolean;
  /** As the query of a WebSocket reader has them. */
  readonly parameters: Partial<Record<'messageId' | 'last' | 'startTime' | 'filter', string | undefined>>;
}

/** Writes the body of a response whose head is complete. */
export type BodyWriter = (response: ServerResponse) => void;

export interface EventService {
  /** Attaches a reader, or rejects with a `Refused`. */
  open(request: EventRequest): Promise<BodyWriter>;
}

/** The id of the event that follows the last message of a terminated topic. */
export const endId = 'end';

/** How soon an `EventSource` reconnects. */
export const retryField = 'retry: 1000\n';
export const eventsType = 'text/event-stream';
/** The last header stops nginx from buffering. */
export const eventHeaders: Readonly<Record<string, string>> = {
  'content-type': `${eventsType}; charset=utf-8`,
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
};

/** Such a client gives up after any status but 200. */
export function isEventSource({ method, url, headers }: IncomingMessage): boolean {
  return method === 'GET' && headers.accept?.includes(eventsType) === true && url?.startsWith('/topics/') === true;
}

/** Says why the broker ends a stream. */
export function closedEvent(reason: string): string {
  return `event: closed\ndata: ${JSON.stringify({ reason })}\n\n`;
}
