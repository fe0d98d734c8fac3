import type { Position } from '@daybook/proto';
import type { UndeliverableReport } from '../../../common/contract/topic.ts';
import { type Cursor, positionText } from '../../../storage/managed-ledger-api.ts';
import type { Obstacle } from '../base/explain.ts';
import { PositionMap } from '../base/position-map.ts';

const listedMax = 1000;

/** The messages of a subscription that a consumer could not be given, or that its client could not read. */
export class Undeliverable {
  /** Since the topic was loaded. A message counts again each time a delivery fails. */
  count = 0;
  readonly #cursor: Cursor | undefined;
  /** Those that stay in the backlog, with the cause of each. */
  readonly #waiting = new PositionMap<string>();
  #skipped: Extract<Obstacle, { kind: 'skipped-messages' }> | undefined;

  /** A reader has no cursor, and skips every such message. */
  constructor(cursor?: Cursor) {
    this.#cursor = cursor;
  }

  add({ positions, cause, isSkipped }: UndeliverableReport): void {
    const position = positions.at(-1);
    if (position === undefined) return;
    this.count++;
    if (this.#waiting.size >= listedMax) this.#prune();
    if (isSkipped)
      this.#skipped = { kind: 'skipped-messages', count: (this.#skipped?.count ?? 0) + 1, position: positionText(position), detail: cause };
    else if (this.#waiting.size < listedMax) this.#waiting.set(position, cause);
  }

  explain(): Obstacle[] {
    this.#prune();
    const obstacles: Obstacle[] = [];
    this.#waiting.forEach((position, detail) => {
      obstacles[0] ??= { kind: 'undeliverable', count: this.#waiting.size, position: positionText(position), detail };
    });
    return this.#skipped === undefined ? obstacles : [...obstacles, this.#skipped];
  }

  #prune(): void {
    const acknowledged: Position[] = [];
    this.#waiting.forEach((position) => {
      if (this.#cursor?.isAcknowledged(position)) acknowledged.push(position);
    });
    for (const position of acknowledged) this.#waiting.delete(position);
  }
}
