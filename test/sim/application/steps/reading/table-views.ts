import type { ClientError, TableView } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { type Rows, Tables, type Write } from '../../model/reading/rows.ts';
import { type Session, Sessions, type Who } from '../../model/reading/sessions.ts';
import { catchUpMs, Trails } from '../../model/reading/trails.ts';
import type { StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawWho } from './choices.ts';
import { watchState } from './handles.ts';

const hasLatest = defineCheck('table-content', 'client.md', 'A table view keeps the latest JSON value of each key in memory, like a `Map`.');
const isLoaded = defineCheck('table-ready', 'client.md', "const table = await client.tableView('prices'); // the existing messages have been read");
const yieldsChanges = defineCheck(
  'table-changes',
  'client.md',
  'An empty payload deletes its key, and the event `change` has the key and its new value.',
);
const dropsRows = defineCheck(
  'table-private',
  'reference/client.md',
  "It drops them first if the token is another user's, and throws `REFUSED` if it may no longer read.",
);
const readsView = defineCheck('compacted-reader', 'concepts.md', 'So do readers and Exclusive and Failover consumers with `readCompacted`.');

export const rowKeys: readonly string[] = ['ann', 'bob', 'cy', 'apple'];

const variants = ['table view', 'compacted reader'] as const;

interface Open extends Who {
  readonly name: string;
  readonly variant: (typeof variants)[number];
  /** The pause after each change. */
  readonly restMs: number;
  /** Without it, the view stays open. */
  readonly closeAfterMs?: number;
}

/** A map that a program keeps up to date, from the changes of a table view or from the messages of a compacted reader. */
class Mirror {
  readonly #world: World;
  readonly #rows: Rows;
  readonly #session: Session;
  readonly #name: string;
  readonly #openedMs: number;
  readonly #values: Map<string, number | undefined> = new Map();
  readonly #newest: Map<string, Write> = new Map();
  readonly #table: TableView<number> | undefined;
  readonly #handle: Pick<TableView<number>, 'close'>;
  #isReady: boolean = false;
  #hasEnded: boolean = false;

  constructor(world: World, rows: Rows, args: Open) {
    this.#world = world;
    this.#rows = rows;
    this.#session = world.part(Sessions).of(args);
    this.#name = args.name;
    this.#openedMs = world.nowMs;
    const { client } = this.#session;
    const schema = { parse: Number };
    if (args.variant === 'table view') {
      this.#table = client.tableView(rows.topic.name, { schema });
      this.#handle = this.#table;
      watchState(world, args.name, this.#table);
      if (args.restMs === 0) this.#table.on('change', ({ key, value }) => this.#apply(key, value));
      void this.#follow(this.#table.changes(), args.restMs);
      void this.#session.whenReady(args.name, rows.topic, this.#table, this.#loaded);
    } else {
      const reader = client.reader(rows.topic.name, { startAfter: 'earliest', isCompacted: true, schema });
      const changes = async function* (): AsyncGenerator<{ key: string; value: number | undefined }> {
        for await (const message of reader.messages())
          yield { key: message.key as string, value: message.text === '' ? undefined : message.json<number>() };
      };
      this.#handle = reader;
      void this.#follow(changes(), args.restMs);
    }
    world.part(Trails).stops.push(() => this.#stop());
  }

  async close(): Promise<void> {
    this.#hasEnded = true;
    await this.#world.whileAlive(this.#session.device, this.#handle.close());
  }

  get #isOver(): boolean {
    return this.#hasEnded || this.#session.isOver;
  }

  readonly #loaded = (): void => {
    this.#isReady = true;
    const fault = this.#fault((key) => this.#table?.get(key), this.#openedMs);
    this.#world.check(isLoaded, fault === undefined, () => `after ready(), ${fault}`);
  };

  async #follow(changes: AsyncIterable<{ key: string; value: number | undefined }>, restMs: number): Promise<void> {
    const session = this.#session;
    const follow = async (): Promise<void> => {
      for await (const { key, value } of changes) {
        // A view that needs no rest has a listener instead.
        if (restMs > 0 || this.#table === undefined) this.#apply(key, value);
        if (restMs > 0) await session.device.clock.sleep(restMs);
      }
      this.#world.check(yieldsChanges, this.#isOver, () => `the changes of ${this.#name} have ended`);
    };
    await this.#world.whileAlive(session.device, follow()).catch((error) => this.#failed(error));
    this.#hasEnded = true;
  }

  #failed(error: ClientError): void {
    const table = this.#table;
    this.#session.failed(this.#name, this.#rows.topic, this.#openedMs, error);
    if (error.status !== 403 || table === undefined) return;
    const serves = (key: string): boolean => {
      try {
        return table.get(key) !== undefined;
      } catch {
        return false;
      }
    };
    this.#world.check(dropsRows, !rowKeys.some(serves), () => `${this.#name} still serves rows after it was refused`);
  }

  #apply(key: string, value: number | undefined): void {
    const world = this.#world;
    const session = this.#session;
    const rows = this.#rows;
    const newest = this.#newest.get(key);
    const got = `${this.#name} on ${session.device.name} got ${key} = ${value}`;
    const write = rows.writes.find((one) => one.key === key && one.value === value);
    world.note(got);
    this.#values.set(key, value);
    const mayLoseRight = !session.hasOneUser || !session.mustShow(key, this.#openedMs);
    world.check(yieldsChanges, write !== undefined || (value === undefined && mayLoseRight), () => `${got}, which nobody has sent`);
    if (write === undefined || value === undefined) return;
    world.check(dropsRows, session.mayShow(key, Math.max(this.#openedMs, write.begunMs)), () => `${got}, which its token does not allow`);
    const isOld = this.#table !== undefined && newest !== undefined && rows.precedes(write, newest);
    world.check(yieldsChanges, !isOld, () => `${got} after the newer value ${newest?.value}`);
    this.#newest.set(key, write);
  }

  /** Describes a row that is wrong, although everything that was confirmed by then should have arrived. */
  #fault(get: (key: string) => number | undefined, byMs: number): string | undefined {
    const session = this.#session;
    // A reader neither forgets nor fetches rows when its rights change.
    const sinceMs = this.#table === undefined ? this.#openedMs : byMs;
    for (const key of rowKeys) {
      const isCertain = session.mustShow(key, sinceMs);
      const due = [...(session.mayCount(key, sinceMs) ? this.#rows.valuesOf(key, byMs) : []), ...(isCertain ? [] : [undefined])];
      if ((isCertain || this.#table !== undefined) && !due.includes(get(key)))
        return `${this.#name} has ${key} = ${get(key)}, and not ${due.map(String).join(' or ')}`;
    }
    return undefined;
  }

  #tableFault(table: TableView<number>, byMs: number): string | undefined {
    if (!this.#isReady) return `${this.#name} is not ready`;
    try {
      table.has('');
    } catch {
      // It has ended, and its changes will report why.
      return `${this.#name} has ended`;
    }
    const keys = [...table.keys()];
    const values = [...table.values()];
    const isMap = keys.length === table.size && [...table].every(([key, value], at) => table.has(key) && key === keys[at] && value === values[at]);
    return isMap ? this.#fault((key) => table.get(key), byMs) : `${this.#name} has the keys ${keys} and the values ${values}`;
  }

  async #stop(): Promise<void> {
    const world = this.#world;
    const table = this.#table;
    const byMs = this.#world.nowMs;
    const hasGap = (): boolean => this.#session.notices.some(({ kind, of }) => kind === 'gap' && of === `reader of ${this.#rows.topic.name}`);
    const isExcused = (): boolean =>
      this.#isOver || (table === undefined && (this.#rows.topic.hasGrown || this.#rows.topic.deletionsMs.length > 0 || hasGap()));
    const ofTable = (): string | undefined => (isExcused() ? undefined : table && this.#tableFault(table, byMs));
    const ofChanges = (): string | undefined => (isExcused() ? undefined : this.#fault((key) => this.#values.get(key), byMs));
    await world.until(() => (ofTable() ?? ofChanges()) === undefined, catchUpMs);
    if (world.check(hasLatest, ofTable() === undefined, () => `${ofTable()}`))
      world.check(table === undefined ? readsView : yieldsChanges, ofChanges() === undefined, () => `by its changes, ${ofChanges()}`);
    await this.close();
  }
}

export const openTable: StepKind<Open> = {
  name: 'table-view',
  role: 'feature',
  variants,
  needs: ['put-rows', 'compact-rows'],
  draw: (draft) => ({
    ...drawWho(draft),
    name: draft.name('table'),
    variant: draft.pick([...variants, 'table view', 'table view']),
    restMs: draft.pick([0, 0, 500]),
    ...(draft.random.chance(0.1) && { closeAfterMs: draft.pick([0, 20, 1000]) }),
  }),
  async run(world, args) {
    const mirror = new Mirror(world, await world.part(Tables).of(args.tenant), args);
    if (args.closeAfterMs !== undefined) await world.clock.sleep(args.closeAfterMs).then(() => mirror.close());
  },
  print({ name, device, tenant, variant, closeAfterMs }) {
    const call = variant === 'table view' ? `tableView('${tenant}/shop/prices')` : `reader('${tenant}/shop/prices', { isCompacted: true })`;
    return `const ${name} = ${device}.${call};${closeAfterMs === undefined ? '' : ` // closed after ${closeAfterMs} ms`}`;
  },
};
