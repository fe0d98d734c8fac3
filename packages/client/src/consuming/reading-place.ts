import { partitionIn } from '../messages/message-ids.ts';

const noPartition = -1;
/** The start of a reader with `last` or `startTime`. A broker that would ignore those refuses it. */
export const byOption = 'by-option';

/** How far a topic was read, so that the next connection goes on there. */
export class ReadingPlace {
  #start: string;
  #wasTold = false;
  /** The last ids, by partition. */
  readonly #last = new Map<number, string>();

  /** By partition, the ids that the broker has passed behind messages which the program has not taken yet. */
  #later: Map<number, string> | undefined;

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

  passedLater(id: string): void {
    this.#later ??= new Map();
    this.#later.set(partitionIn(id), id);
  }

  /** A newer message of that partition has arrived. Without one, the waiting messages were dropped. */
  cancelLater(id?: string): void {
    if (id === undefined) this.#later = undefined;
    else this.#later?.delete(partitionIn(id));
  }

  applyLater(): void {
    for (const id of this.#later?.values() ?? []) this.passed(id);
    this.#later = undefined;
  }

  /** What a reader's parameter `messageId` says. */
  toString(): string {
    return this.#last.get(noPartition) ?? [this.#start, ...this.#last.values()].join(',');
  }
}
