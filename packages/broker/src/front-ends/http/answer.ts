import type { IncomingMessage } from 'node:http';
import { stringifyJson } from '@daybook/proto';
import type { AuditTarget } from '../../common/contract/audit.ts';
import { refusalBody, retryAfterS } from '../../common/sockets/hang-up.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { BodyWriter } from '../shared/event-request.ts';

/** No stored or requested value can have this key. */
const answerMark = Symbol('answer');

/** A whole response. */
export interface Answer {
  readonly [answerMark]: true;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** A stream comes from another broker (forward.ts). */
  readonly body: string | Buffer | IncomingMessage | undefined;
  /** In place of a body: it has the response from now on, which is the last of its connection. */
  readonly writeBody?: BodyWriter;
  /** Of an error, for the audit log. */
  readonly code?: string | undefined;
  readonly error?: Error;
  /** Further fields for the audit entry of a change. */
  readonly audited?: AuditTarget;
}

/** Answered with a plain text instead of a reason, as Pulsar's JSON parser does for bodies it cannot read. */
export class Unreadable extends Refused {
  constructor(text: string) {
    super(400, text);
  }
}

export function answerWith(status: number, headers: Answer['headers'] = {}, body?: Answer['body']): Answer {
  return { [answerMark]: true, status, headers, body };
}

export function isAnswer(value: unknown): value is Answer {
  return typeof value === 'object' && value !== null && answerMark in value;
}

const json = { 'content-type': 'application/json' };

/** JSON with 64-bit integers (bigint) as plain numbers. Only plain data is printed. */
export function jsonAnswer(value: unknown, status = 200): Answer {
  return answerWith(status, json, stringifyJson(value));
}

export function reasonAnswer(status: number, reason: string, code?: string): Answer {
  const retryAfter = retryAfterS[status];
  return { ...answerWith(status, retryAfter === undefined ? json : { ...json, 'retry-after': retryAfter }, refusalBody(status, reason, code)), code };
}

/**
 * Pulsar's Go admin client, whose user agent is `None`, cannot decode an error whose `code` is not an integer. It gets
 * the HTTP status there. A forwarded request keeps its user agent, so the owner has already adapted a streamed body.
 */
export function forUserAgent(answer: Answer, userAgent: string = ''): Answer {
  const { status, headers, body } = answer;
  if (status < 400 || typeof body !== 'string' || headers['content-type'] !== json['content-type']) return answer;
  if (!/^(None$|pulsar-admin-go|pulsarctl)/i.test(userAgent)) return answer;
  return { ...answer, body: JSON.stringify({ ...(JSON.parse(body) as object), code: status }) };
}

export function textAnswer(status: number, text: string): Answer {
  return answerWith(status, { 'content-type': 'text/plain; charset=utf-8' }, text);
}

/** Done, nothing to say. */
export const noContent: Answer = answerWith(204);

/** 200 with an empty body: how Pulsar says "not set", and how it answers some writes. */
export const emptyAnswer: Answer = answerWith(200, {}, '');

export function notSupported(what: string): Refused {
  return new Refused(405, `${what} is not supported by this version of Daybook`);
}
