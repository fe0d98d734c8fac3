import { badArgument, ClientError } from '../base/errors.ts';

const gapsMax = 1000;

/** Numbers a producer's messages, and knows when the broker's "duplicate" cannot refer to the same message. */
export class SequenceIds {
  /** Whether the program has supplied an id. */
  hasOwn = false;
  /** By the clock, so that a producer that takes over a name counts on from there. */
  #next = Date.now() * 1_000;
  #highest = -1;
  /** The explicit sequence ids that automatic ones have used or skipped. */
  readonly #shadowed = { after: -1, upTo: -1 };
  /** The latest runs of ids that the program has left out. */
  readonly #gaps: { readonly after: number; readonly before: number }[] = [];

  take(own: number | undefined): number {
    const sequenceId = own ?? this.#next;
    if (!Number.isSafeInteger(sequenceId) || sequenceId < 0)
      throw badArgument(`a sequence id must be a non-negative whole number, not ${sequenceId}`);
    if (own === undefined) this.#shadowed.upTo = sequenceId;
    else {
      this.hasOwn = true;
      if (this.#shadowed.upTo < 0) this.#shadowed.after = Math.max(this.#shadowed.after, own);
      if (this.#highest >= 0 && own > this.#highest + 1 && this.#gaps.push({ after: this.#highest, before: own }) > gapsMax) this.#gaps.shift();
    }
    this.#highest = Math.max(this.#highest, sequenceId);
    this.#next = this.#highest + 1;
    return sequenceId;
  }

  /** The error for a message that deduplication has dropped although this producer has not sent it before. */
  lossOf(own: number): ClientError | undefined {
    if (own > this.#shadowed.after && own <= this.#shadowed.upTo)
      return dropped('a send without a sequenceId has used that id or a higher one. Give every message a sequenceId, or use another producer name');
    if (this.#gaps.some(({ after, before }) => own > after && own < before))
      return dropped(`a higher sequenceId than ${own} was sent before it. Use idempotencyKey if your ids do not ascend`);
    return undefined;
  }
}

function dropped(why: string): ClientError {
  return new ClientError('SEND_FAILED', `deduplication dropped the message, because ${why}`);
}
