import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { until } from '@daybook/runtime/testing';

export interface ServerEvent {
  readonly event: string;
  /** The last id so far, as an EventSource keeps it. */
  readonly id: string;
  readonly data: { text?: string; payload?: string; reason?: string };
}

export interface Listener {
  readonly response: IncomingMessage;
  readonly status: number | undefined;
  readonly id: string;
  /** How the body begins. */
  readonly raw: string;
  started(): Promise<unknown>;
  /** All events so far, once there are so many. */
  take(count: number): Promise<ServerEvent[]>;
  /** Once the stream has ended. */
  all(): Promise<ServerEvent[]>;
}

/** Reads the events of a topic in public/default, as the standard says. */
export async function listen(
  t: { teardown(end: () => unknown): void },
  base: string,
  path: string,
  headers: Record<string, string> = {},
): Promise<Listener> {
  const request = get(`http://${base}/topics/persistent/public/default/${path}`, { headers, agent: false }).on('error', () => {});
  t.teardown(() => void request.destroy());
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const stream = { response, status: response.statusCode, events: [] as ServerEvent[], id: '', raw: '', isEnded: false };
  let unread = '';
  response.setEncoding('utf8').on('data', (part: string) => {
    if (stream.raw.length < 1000) stream.raw += part;
    const blocks = (unread + part).split('\n\n');
    unread = blocks.pop() as string;
    for (const block of blocks) {
      const fields = Object.fromEntries(block.split(/\r\n|\r|\n/).map((line) => line.split(/: ?(.*)/s)));
      stream.id = fields.id ?? stream.id;
      if (fields.data !== undefined && fields.event !== 'position')
        stream.events.push({ event: fields.event ?? 'message', id: stream.id, data: JSON.parse(fields.data) });
    }
  });
  response.on('error', () => {}).once('close', () => Object.assign(stream, { isEnded: true }));
  const wait = (isDone: () => unknown) => until(isDone, `${isDone} on ${path}`, 10_000);
  return Object.assign(stream, {
    started: () => wait(() => stream.id),
    take: (count: number) => wait(() => stream.events.length >= count).then(() => stream.events),
    all: () => wait(() => stream.isEnded).then(() => stream.events),
  });
}
