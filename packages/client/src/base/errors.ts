/**
 * Identifies why a call failed.
 *
 * | Code | Meaning |
 * |---|---|
 * | `BAD_ARGUMENT` | An argument is invalid; the message says how to correct it. |
 * | `UNREACHABLE` | No broker responds, or only a proxy in front of it. |
 * | `REFUSED` | A broker rejected the request; see `status`. Not retryable. |
 * | `TIMEOUT` | The call timed out. A message may still have been stored. |
 * | `SEND_FAILED` | This message was not stored. The producer remains usable. |
 * | `QUEUE_FULL` | The send queue is full: await earlier calls, or use `sendAll`. |
 * | `BAD_VALUE` | A message does not match its schema, or is not valid JSON. |
 * | `CLOSED` | Closed by this program, or permanently by the broker. |
 */
export type ClientErrorCode = 'BAD_ARGUMENT' | 'UNREACHABLE' | 'REFUSED' | 'TIMEOUT' | 'SEND_FAILED' | 'QUEUE_FULL' | 'BAD_VALUE' | 'CLOSED';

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

export function unreachable(url: string, why: string, cause: unknown): ClientError {
  const hint = /certificate/i.test(why) ? "add the certificate's CA to NODE_EXTRA_CA_CERTS" : 'is a broker running there?';
  return new ClientError('UNREACHABLE', `${url} cannot be reached (${why}): ${hint}`, undefined, { cause });
}

/** UTF-8 cannot hold half a surrogate pair, and encoders replace it silently. */
export function wellFormed(what: string, text: string): string {
  if (text.isWellFormed()) return text;
  throw badArgument(`${what} contains half a surrogate pair, as from cutting an emoji: cut between characters, or call toWellFormed()`);
}

export function badArgument(text: string): ClientError {
  return new ClientError('BAD_ARGUMENT', text);
}

export function noMoreMessages(): ClientError {
  return new ClientError('CLOSED', 'the handle is closed, so no message will come');
}
