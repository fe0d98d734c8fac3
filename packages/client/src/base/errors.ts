/**
 * Identifies why a call failed.
 *
 * | Code | Meaning |
 * |---|---|
 * | `BAD_ARGUMENT` | An argument is invalid, or the runtime needs another option; the message says how to correct it. |
 * | `UNREACHABLE` | No broker responds, or only a proxy in front of it. |
 * | `NO_TOKEN` | The `token` function has failed, or has returned something else. |
 * | `INTERRUPTED` | A broker was reached, but closed the connection or could not finish for now. The call may have taken effect. |
 * | `REFUSED` | A broker rejected the request; see `status`. Not retryable. |
 * | `TIMEOUT` | The call timed out. A message may still have been stored. |
 * | `SEND_FAILED` | This message was not stored. The producer remains usable. |
 * | `QUEUE_FULL` | The send queue is full: await earlier calls, or use `sendAll`. |
 * | `BAD_VALUE` | A message does not match its schema, or is not valid JSON. |
 * | `CLOSED` | Closed by this program, or permanently by the broker. |
 */
export type ClientErrorCode =
  'BAD_ARGUMENT' | 'UNREACHABLE' | 'NO_TOKEN' | 'INTERRUPTED' | 'REFUSED' | 'TIMEOUT' | 'SEND_FAILED' | 'QUEUE_FULL' | 'BAD_VALUE' | 'CLOSED';

/** The error type of this library. `message` gives the cause and remedy; programs should match on `code`. */
export class ClientError extends Error {
  override readonly name = 'ClientError';
  readonly code: ClientErrorCode;
  /** The HTTP status of a rejected request, or the close code of a connection that the broker closed. */
  readonly status: number | undefined;

  constructor(code: ClientErrorCode, text: string, status?: number, options?: ErrorOptions) {
    super(text, options);
    this.code = code;
    this.status = status;
  }
}

/** A handler of `run` throws this to say "do not retry". The message becomes a dead letter, if the consumer has `deadLetters`. */
export class FinalError extends Error {
  override readonly name = 'FinalError';
}

/** Whether another attempt may succeed, whatever the status is. */
export function isTransient(error: unknown): boolean {
  return ['UNREACHABLE', 'NO_TOKEN', 'INTERRUPTED', 'TIMEOUT'].includes((error as ClientError).code);
}

const hints: readonly (readonly [why: RegExp, hint: string])[] = [
  [/certificate/i, "add the certificate's CA to NODE_EXTRA_CA_CERTS"],
  [/wrong version number|packet length too long/, 'that port has no TLS, so use http://'],
  // Browsers hide whether CORS was the cause.
  [/Failed to fetch|NetworkError|Load failed/, "is a broker running there, with this page's origin in allowedOrigins?"],
];

export function unreachable(url: string, why: string, cause: unknown): ClientError {
  const hint = hints.find(([pattern]) => pattern.test(why))?.[1] ?? 'is a broker running there?';
  return new ClientError('UNREACHABLE', `${url} cannot be reached (${why}): ${hint}`, undefined, { cause });
}

/** UTF-8 cannot hold half a surrogate pair, and encoders replace it silently. */
export function wellFormed(what: string, text: string): string {
  if (text.isWellFormed()) return text;
  throw badArgument(`${what} contains half a surrogate pair, as from cutting an emoji: cut between characters, or call toWellFormed()`);
}

export function badArgument(text: string, options?: ErrorOptions): ClientError {
  return new ClientError('BAD_ARGUMENT', text, undefined, options);
}

/** A call must not take effect in the name of the next user. */
export function otherUser(): ClientError {
  return new ClientError('CLOSED', 'the token is for another user');
}

export function noMoreMessages(): ClientError {
  return new ClientError('CLOSED', 'the handle is closed, so no message will come');
}
