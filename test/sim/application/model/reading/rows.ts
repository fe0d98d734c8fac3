import type { Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import { type Topic, Topics } from '../topics.ts';

/** A send of a key's value, which no other send has. A tombstone has none. */
export interface Write {
  readonly key: string;
  readonly value: number | undefined;
  readonly device: string;
  readonly begunMs: number;
  confirmedMs: number;
}

/** The topic `prices` of one tenant, whose messages are JSON values and tombstones. */
export class Rows {
  readonly topic: Topic;
  readonly writes: Write[] = [];

  constructor(topic: Topic) {
    this.topic = topic;
  }

  /** Whether the second is certain to replace the first. */
  precedes(first: Write, second: Write): boolean {
    const isEarlierCall =
      this.topic.deletionsMs.length === 0 &&
      first.device === second.device &&
      !this.topic.hasGrown &&
      this.writes.indexOf(first) < this.writes.indexOf(second);
    return first.key === second.key && Number.isFinite(first.confirmedMs) && (first.confirmedMs + 1 < second.begunMs || isEarlierCall);
  }

  /** What a view may hold once it has everything that was confirmed by then. */
  valuesOf(key: string, byMs: number): (number | undefined)[] {
    const writes = this.writes.filter((write) => write.key === key);
    const due = writes.filter(({ confirmedMs }) => confirmedMs < byMs);
    const values = writes.filter((write) => !due.some((later) => this.precedes(write, later))).map(({ value }) => value);
    return due.length === 0 ? [undefined, ...values] : values;
  }
}

export class Tables {
  readonly #world: World;
  readonly #rows: Map<Tenant, Promise<Rows>> = new Map();
  #valuesCount: number = 0;

  constructor(world: World) {
    this.#world = world;
  }

  of(tenant: Tenant): Promise<Rows> {
    const create = async (): Promise<Rows> => new Rows(await this.#world.part(Topics).add(tenant, 'prices'));
    return this.#rows.getOrInsertComputed(tenant, () => create());
  }

  nextValue(): number {
    return ++this.#valuesCount;
  }
}
