/** How far a topic was read, so that the next connection goes on there. */
export class ReadingPlace {
  #start: string;
  #wasTold = false;
  /** The last ids, by partition. */
  readonly #last = new Map<number, string>();

  /** `start`: `earliest`, `latest` or an id. */
  constructor(start: string) {
    this.#start = start;
  }

  /** Where the end was when reading began only a broker can say. */
  get isKnown(): boolean {
    return this.#start !== 'latest';
  }

  /** False while it means the oldest stored message, which would hide that messages were deleted between two connections. */
  get isFixed(): boolean {
    return this.isKnown && (this.#wasTold || this.#start !== 'earliest');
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

const noPartition = -1;

/** An id is Pulsar's `MessageIdData`: ledger and entry, each a byte and a varint, and then, if there is one, 0x18 and the partition. */
export function partitionIn(id: string): number {
  const bytes = atob(id);
  let at = 0;
  const varint = () => {
    let value = 0;
    let shift = 0;
    for (at++; ; shift += 7) {
      const byte = bytes.charCodeAt(at++);
      value |= (byte & 0x7f) << shift;
      if (!(byte >= 0x80)) return value;
    }
  };
  varint();
  varint();
  return bytes.charCodeAt(at) === 0x18 ? varint() : noPartition;
}
