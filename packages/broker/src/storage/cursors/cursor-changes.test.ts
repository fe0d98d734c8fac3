import { decodeManagedCursorInfo, type Position } from '@daybook/proto';
import { SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import type { Cursor } from '../managed-ledger-api.ts';
import { Answers, LogWorld, smallOptions } from '../testing/log-world.ts';

const name = 'tenant/ns/persistent/topic';
const batchSize = 70;

/** A log with one cursor. While `isFull`, no cursor can make a ledger or append to its own. */
class Rig {
  readonly world: LogWorld;
  readonly positions: Position[] = [];
  isFull = false;
  ledgerBytes = 0;
  metadataBytes = 0;
  hasLeakedText = false;
  /** The broker dies before the metadata write with this number. */
  writesLeft = Number.POSITIVE_INFINITY;
  broker;
  log;
  cursor: Cursor;
  readonly #settings: object;

  constructor(settings = {}, seed = 1) {
    this.world = new LogWorld({ seed, delayMs: seed % 2 });
    this.#settings = { cursorBurstWritesMax: 0, ...settings };
  }

  async open(): Promise<this> {
    const broker = this.world.broker(this.#settings);
    const { session, cluster } = broker;
    const create = cluster.client.create.bind(cluster.client);
    cluster.client.create = async (options) => {
      if (!options.customMetadata.has('pulsar/cursor')) return create(options);
      if (this.isFull) throw new Error('no bookie has space');
      const writer = await create(options);
      const append = writer.append.bind(writer);
      writer.append = (entry) => {
        this.ledgerBytes += entry.length;
        return this.isFull ? Promise.reject(new Error('no bookie has space')) : append(entry);
      };
      return writer;
    };
    for (const method of ['put', 'delete']) {
      const write = session[method].bind(session);
      session[method] = (path, value, ...rest) => {
        if (this.writesLeft-- === 0) broker.crash();
        if (method === 'put') {
          this.metadataBytes += value.length;
          this.hasLeakedText ||= Buffer.from(value).includes('secret');
        }
        return write(path, value, ...rest);
      };
    }
    this.broker = broker;
    this.log = await this.world.settle(broker.logs.open(name, { ...smallOptions, entriesPerLedgerMax: 20_000 }));
    this.cursor = await this.world.settle(this.log.openCursor('s', this.log.beforeFirst));
    return this;
  }

  /** Fills the log, in several ledgers. */
  async fill(count: number): Promise<this> {
    const answers = new Answers(this.log);
    for (let ledger = 0; ledger < 3; ledger++) {
      for (let index = 0; index < count / 3; index++) this.log.append(Buffer.from('m'));
      while (this.log.pendingBytes > 0) await this.world.runFor(20);
      await this.world.settle(this.log.roll());
    }
    this.positions.push(...answers.positions);
    return this;
  }

  flush(): Promise<void> {
    return this.world.settle(this.cursor.flush());
  }

  crash(): Promise<this> {
    this.broker.crash();
    this.writesLeft = Number.POSITIVE_INFINITY;
    return this.open();
  }

  async unload(): Promise<this> {
    await this.world.settle(this.log.close());
    return this.open();
  }

  get info() {
    return decodeManagedCursorInfo(this.world.tree.values.get(`/managed-ledgers/${name}/s`).value);
  }

  get pagesCount(): number {
    return [...this.world.tree.values.keys()].filter((path) => path.includes('=page=')).length;
  }

  /** All that has to survive. Of the records, only the counts do on a full disk. */
  get state(): string {
    const { cursor } = this;
    const entries = this.positions.map((at) => (cursor.isAcknowledged(at) ? 'x' : cursor.acknowledgedPart(at, batchSize).join()));
    const counts = Array.from(cursor.records, ([key, value]) => `${key}=${JSON.parse(value).count}`).sort();
    return `${entries.join('|')} ${[...cursor.properties]} ${counts}`;
  }
}

t.test(
  'random changes, full disks, upgrades, unloads and crashes at any write → the last flushed state or the next, and no text in the metadata',
  async (t) => {
    const first = Number(process.env.TEST_SEED ?? 1);
    const reached = { pages: 0, texts: 0, interrupted: 0 };
    for (let seed = first; seed < first + Number(process.env.TEST_SEEDS_COUNT ?? 12); seed++) {
      const random = new SimRandom(`changes ${seed}`);
      const pick = (limit: number): number => random.u32() % limit;
      const settings = {
        cursorBurstWritesMax: pick(3),
        cursorSmallBytesMax: pick(100),
        cursorChangesBytesMin: pick(2000),
        cursorInlineBytesMax: 100 + pick(400),
        cursorTailBytesMax: pick(200),
        cursorEntryBytesMax: 100 + pick(2000),
        cursorEntriesPerLedgerMax: 5 + pick(100),
        trimDelayMs: 1e9,
      };
      const rig = await (await new Rig(settings, seed).open()).fill(300);
      // It keeps all ledgers.
      await rig.world.settle(rig.log.openCursor('slow', rig.log.beforeFirst));
      const change = (): void => {
        const { cursor, positions } = rig;
        const index = pick(positions.length);
        const at = positions[index];
        const what = pick(100);
        if (what < 45) cursor.acknowledge(at);
        else if (what < 65) cursor.acknowledgePart(at, pick(5) === 0 ? { firstCount: pick(batchSize + 9) } : [pick(batchSize)], batchSize);
        else if (what < 70) cursor.acknowledgeUnread(at, positions[Math.min(positions.length - 1, index + 1 + pick(8))]);
        else if (what < 72) cursor.acknowledgeUpTo(positions[pick(1 + (index >> 1))]);
        else if (what < 74) cursor.unacknowledge(at, pick(2) ? undefined : [pick(batchSize)], batchSize);
        else if (what < 80) cursor.setProperties(new Map(Array.from({ length: pick(4) }, () => [`p${pick(4)}`, BigInt(pick(3))])));
        else
          cursor.setRecord(`${pick(6)}`, pick(2) ? undefined : JSON.stringify({ count: pick(9), reason: pick(2) ? `secret ${index}` : undefined }));
      };
      for (let round = 0; round < 120; round++) {
        const before = rig.state;
        const where = `seed ${seed}, round ${round}`;
        if (pick(10) === 0) rig.isFull = !rig.isFull;
        rig.world.isUpgrading = !rig.isFull && pick(10) === 0;
        if (pick(60) === 0) {
          await rig.world.settle(rig.cursor.reset(rig.positions[pick(50)]));
          continue;
        }
        for (let count = 1 + pick(5); count > 0; count--) change();
        const after = rig.state;
        const what = pick(20);
        if (what === 0) {
          if ((await rig.unload()).state !== after) t.equal(rig.state, after, `${where}: after an unload`);
        } else if (what < 3) {
          rig.writesLeft = pick(4);
          await rig.world.runFor(300);
          reached.interrupted += Number(rig.writesLeft < 0);
          const allowed = rig.writesLeft < 0 ? [before, after] : [after];
          if (!allowed.includes((await rig.crash()).state)) t.equal(rig.state, after, `${where}: after a crash`);
        } else {
          rig.broker.session.loseWriteReplies = Number(what === 3);
          await rig.flush();
          rig.broker.session.loseWriteReplies = 0;
        }
        if (what === 4) {
          const [seen] = (await rig.world.settle(rig.broker.logs.backlogs(name))).filter((cursor) => cursor.name === 's');
          t.same([seen.backlog, seen.properties], [rig.cursor.backlog, rig.cursor.properties], `${where}: read without opening`);
        }
        reached.pages += Number(rig.pagesCount > 0);
        reached.texts += Number(rig.info.pages !== undefined && rig.info.cursorLedgerId !== undefined);
      }
      rig.isFull = false;
      await rig.world.runFor(11_000);
      t.same([rig.pagesCount, rig.info.pages, rig.hasLeakedText], [0, undefined, false], `seed ${seed}: with space, the pages go by themselves`);
      await rig.world.end();
    }
    for (const [what, count] of Object.entries(reached)) t.ok(count > 0, `${what}: ${count}`);
  },
);

for (const isFull of [false, true]) {
  t.test(
    `among 15,000 holes, ${isFull ? 'on a full disk' : 'with a ledger'} → a flush costs what has changed, and a crash loses nothing`,
    async (t) => {
      const rig = await (await new Rig({}, 2).open()).fill(30_000);
      await rig.unload();
      rig.isFull = isFull;
      for (let index = 1; index < 30_000; index += 2) rig.cursor.acknowledge(rig.positions[index]);
      await rig.flush();
      const before = rig.ledgerBytes + rig.metadataBytes;
      const count = isFull ? 500 : 3000;
      for (let index = 1; index <= count; index++) {
        rig.cursor.acknowledge(rig.positions[index * 8]);
        await rig.flush();
      }
      const bytes = (rig.ledgerBytes + rig.metadataBytes - before) / count;
      t.ok(bytes < (isFull ? 1300 : 90), `${bytes} bytes for each`);
      t.equal((await rig.crash()).cursor.backlog, 15_000 - count);
      t.equal((await rig.unload()).cursor.backlog, 15_000 - count);
      await rig.world.settle(rig.log.deleteCursor('s'));
      t.equal(rig.pagesCount, 0);
    },
  );
}

t.test('a state of more than a megabyte on a full disk → it is stored, and goes with its log', async (t) => {
  const rig = await new Rig().open();
  rig.isFull = true;
  const properties = new Map(Array.from({ length: 12_000 }, (_, index) => [`${index}`.padEnd(100, '.'), BigInt(index)]));
  rig.cursor.setProperties(properties);
  await rig.flush();
  t.equal(`${[...(await rig.crash()).cursor.properties]}`, `${[...properties]}`);
  await rig.world.settle(rig.log.delete());
  t.equal(rig.pagesCount, 0);
});

t.test('the deletion of a cursor with pages is interrupted → the next owner deletes them', async (t) => {
  const rig = await new Rig({ cursorSmallBytesMax: 0, cursorTailBytesMax: 0 }).open();
  rig.isFull = true;
  rig.cursor.setProperties(new Map([['p', 1n]]));
  await rig.flush();
  rig.writesLeft = 1;
  void rig.log.deleteCursor('s');
  await rig.world.runFor(100);
  t.equal(rig.pagesCount, 1);
  t.equal((await rig.crash()).pagesCount, 0);
});

t.test('texts on a full disk → earlier ones stay in their ledger, and new ones are named as omitted until a ledger can be made', async (t) => {
  const rig = await new Rig({ cursorBurstWritesMax: 5 }).open();
  const set = (key: string, record: object) => rig.cursor.setRecord(key, JSON.stringify(record));
  const records = () => Object.fromEntries(Array.from(rig.cursor.records, ([key, value]) => [key, JSON.parse(value)]));
  set('old', { count: 1, reason: 'secret' });
  await rig.unload();
  rig.isFull = true;
  set('old', { count: 2, reason: 'secret' });
  set('new', { count: 1, key: 'secret' });
  await rig.unload();
  t.same(records(), { old: { count: 2, reason: 'secret' }, new: { count: 1, omitted: ['key'] } });
  await t.rejects(rig.world.settle(rig.cursor.dropHistory()), { code: 'MANAGED_LEDGER_CURSOR_HISTORY_STAYS' });
  set('new', { count: 1, key: 'secret' });
  await rig.flush();
  rig.isFull = false;
  await rig.world.runFor(11_000);
  await rig.crash();
  t.same(records(), { old: { count: 2, reason: 'secret' }, new: { count: 1, key: 'secret' } });
  t.notOk(rig.hasLeakedText);
});

t.test('during an upgrade → each flush is a whole state, and no pages are written', async (t) => {
  const rig = await (await new Rig({ cursorInlineBytesMax: 1000 }).open()).fill(300);
  rig.world.isUpgrading = true;
  for (let index = 1; index < 300; index += 2) rig.cursor.acknowledge(rig.positions[index]);
  await rig.flush();
  const wholeBytes = rig.ledgerBytes;
  rig.cursor.acknowledge(rig.positions[100]);
  await rig.flush();
  t.ok(rig.ledgerBytes > 1.9 * wholeBytes);
  rig.isFull = true;
  rig.cursor.acknowledge(rig.positions[200]);
  await rig.world.runFor(5000);
  t.equal(rig.info.pages, undefined);
  rig.world.isUpgrading = false;
  await rig.flush();
  t.equal((await rig.crash()).cursor.backlog, 148);
});
