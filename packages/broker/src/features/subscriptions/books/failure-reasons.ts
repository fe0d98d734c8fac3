import type { Position } from '@daybook/proto';
import { cutReason } from '../../../common/payloads/letter-format.js';
import { PositionMap } from '../base/position-map.js';

/** The reasons that no consumer has given. docs/jobs.md#retries-and-dead-letters lists them. */
export const ownReasons = {
  none: 'the consumer gave no reason',
  timeout: 'the acknowledgement timeout passed',
  cut: "the consumer's connection was cut",
  aborted: 'its transaction was aborted',
  unknown: 'unknown: the topic has moved, or another consumer allows more retries',
} as const;

/** While a subscription's reasons have so many characters together, new ones are cut short. */
export const reasonsLengthMax = 1_000_000;
const shortReasonLength = 100;

/** Stands for all messages of an entry that have no reason of their own. */
export const wholeEntry = -1;

/** Why the messages failed that have had their last attempt. Each is kept until its message is acknowledged. */
export class FailureReasons {
  readonly #byEntry = new PositionMap<Map<number, string>>();
  #length = 0;

  get(position: Position, index: number = wholeEntry): string | undefined {
    const reasons = this.#byEntry.get(position);
    return reasons?.get(index) ?? reasons?.get(wholeEntry);
  }

  set(position: Position, index: number, reason: string): void {
    this.forgetMessage(position, index);
    const kept = this.#length < reasonsLengthMax ? reason : cutReason(reason, shortReasonLength);
    this.#byEntry.set(position, (this.#byEntry.get(position) ?? new Map<number, string>()).set(index, kept));
    this.#length += kept.length;
  }

  forgetMessage(position: Position, index: number): void {
    const reasons = this.#byEntry.get(position);
    this.#length -= reasons?.get(index)?.length ?? 0;
    reasons?.delete(index);
  }

  forget(position: Position): void {
    for (const reason of this.#byEntry.delete(position)?.values() ?? []) this.#length -= reason.length;
  }
}
