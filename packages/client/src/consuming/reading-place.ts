import { partitionIn } from '../messages/message-ids.js';

const noPartition = -1;
/** The start of a reader with `last` or `startTime`. A broker that would ignore those refuses it. */
export const byOption = 'by-option';

/** How far a topic was read, so that the next connection goes on there. */
export class ReadingPlace {
  #start: string;
  #wasTold = false;
  /** The last ids, by partition. */
  readonly #last = new Map<number, string>();

  /** `start`: `earliest`, `latest`, ids, or {@link byOption}. */
  constructor(start: string) {
    this.#start = start;
  }

  /** Only a broker can say where the end was when reading began, or what `last` and `startTime` meant. */
  get isKnown(): boolean {
    return this.#start !== 'latest' && this.#start !== byOption;
  }

  /** False until a broker has resolved it. `earliest` would hide that messages were deleted between two connections. */
  get isFixed(): boolean {
    return this.#wasTold;
  }

  /** What a broker says of it: a place for all, then an id for each partition that has another. */
  began(place: string): void {
    const [start = '', ...ids] = place.split(',');
    this.#start = start;
    this.#wasTold = true;
    for (const id of ids) if (!this.#last.has(partitionIn(id))) this.passed(id);
  }

  passed(id: string): void {
    this.#last.set(partitionIn(id), id);
  }

  /** What a reader's parameter `messageId` says. */
  toString(): string {
    return this.#last.get(noPartition) ?? [this.#start, ...this.#last.values()].join(',');
  }
}
