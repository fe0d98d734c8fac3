import assert from 'node:assert/strict';
import { comparePositions } from '@daybook/proto';
import { below, silentLogger } from '@daybook/runtime';
import t from 'tap';
import { Accounts } from '../../../common/contract/accounts.ts';
import { parseFilter } from '../../../common/filters/parse-filter.ts';
import { beforeAll } from '../../../storage/managed-ledger-api.ts';
import { sideLogName } from '../../../storage/stored-state.ts';
import { Answers, LogWorld, show, smallOptions } from '../../../storage/testing/log-world.ts';
import { batch, keyed, matchesIn, randomEntry, single, testFilters } from '../testing/keyed-entries.ts';
import { PageCache } from './index-block.ts';
import { indexKey } from './index-store.ts';
import { TopicIndex } from './topic-index.ts';

const name = 'public/default/persistent/t';
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** A log with its index, and a record of everything that was appended. */
class Indexed {
  all = [];
  /** Entries that were read from the topic's log. */
  readCount = 0;

  constructor(seed = 1, cacheBytes?: number) {
    this.world = new LogWorld({ seed });
    this.cacheBytes = cacheBytes;
  }

  async open() {
    this.broker = this.world.broker();
    const log = await this.world.settle(this.broker.logs.open(name, smallOptions));
    const read = log.read.bind(log);
    const readOne = log.readOne.bind(log);
    log.read = async (after, limits) => {
      const entries = await read(after, limits);
      this.readCount += entries.length;
      return entries;
    };
    log.readOne = (position) => {
      this.readCount++;
      return readOne(position);
    };
    log.keepAfter = beforeAll;
    this.log = log;
    this.answers = new Answers(log);
    this.cache = new PageCache(this.cacheBytes);
    this.index = new TopicIndex({ work: new Accounts(this.broker.clock).named('public'), log, logger: silentLogger, cache: this.cache });
    return this;
  }

  failOver() {
    this.broker.crash();
    return this.open();
  }

  async append(entries) {
    const { positions } = this.answers;
    const before = positions.length;
    for (const { payload } of entries) this.log.append(payload);
    await this.world.queue.run({ until: () => positions.length === before + entries.length });
    for (const [index, entry] of entries.entries()) this.all.push({ ...entry, position: positions[before + index] });
  }

  trim(upTo) {
    return this.log.trim({ isForced: true, upTo });
  }

  /** Searches to the end, and returns the positions in ascending order. */
  async find(filter, { after = beforeAll, upTo = this.log.lastConfirmed, isBackward = false, limits = { entriesMax: 100, bytesMax: 1e6 } } = {}) {
    const found = [];
    for (let search = { filter, after, upTo, isBackward }, steps = 0; this.log.countBetween(search.after, search.upTo) > 0; steps++) {
      assert(steps <= this.all.length, 'each step makes progress');
      const { entries, edge } = await this.index.search(search, limits);
      assert(entries.length <= limits.entriesMax);
      assert(entries.length < 2 || entries.reduce((sum, { payload }) => sum + payload.length, 0) <= limits.bytesMax);
      found.push(...entries.map(({ position }) => position));
      search = isBackward ? { ...search, upTo: edge } : { ...search, after: edge };
    }
    return isBackward ? found.reverse() : found;
  }

  /** What a plain scan finds. */
  scan(filter, after = beforeAll, upTo = this.log.lastConfirmed) {
    const isWithin = ({ position }) => comparePositions(position, after) > 0 && comparePositions(position, upTo) <= 0;
    return this.all
      .filter((entry) => isWithin(entry) && (entry.messages === undefined || matchesIn(entry, filter).length > 0))
      .map((one) => one.position);
  }

  /** The number of entries that a search for this key reads. Its result is checked. */
  async costOf(key: string) {
    const filter = parseFilter(`key = '${key}'`);
    const before = this.readCount;
    assert.deepEqual(await this.world.settle(this.find(filter)), this.scan(filter, this.log.beforeFirst));
    return this.readCount - before;
  }
}

async function compareWithScan(indexed: Indexed, random): Promise<void> {
  const text = testFilters[below(random, testFilters.length)];
  const filter = parseFilter(text);
  const somewhere = () => indexed.all[below(random, indexed.all.length)].position;
  const after = below(random, 3) === 0 ? beforeAll : somewhere();
  const upTo = below(random, 3) === 0 ? somewhere() : indexed.log.lastConfirmed;
  const limits = { entriesMax: [3, 50, 1000][below(random, 3)], bytesMax: [2000, 1e6][below(random, 2)] };
  const { beforeFirst } = indexed.log;
  const found = await indexed.find(filter, { after, upTo, isBackward: below(random, 2) === 0, limits });
  const expected = indexed.scan(filter, after, upTo);
  const [foundSet, expectedSet] = [found, expected].map((positions) => new Set(positions.map(show)));
  const isStored = (position) => comparePositions(position, indexed.log.beforeFirst) > 0;
  assert.deepEqual(expected.filter((one) => isStored(one) && !foundSet.has(show(one))).map(show), [], `${text} finds every match`);
  assert(
    found.every((one, index) => comparePositions(found[index - 1] ?? after, one) < 0 && comparePositions(one, upTo) <= 0),
    'in order and range',
  );
  const isExact = !/NOT|STARTS|AND/.test(text) && indexed.cacheBytes === undefined && comparePositions(beforeFirst, indexed.log.beforeFirst) === 0;
  if (isExact) assert.deepEqual(found.filter((one) => !expectedSet.has(show(one))).map(show), [], `${text} finds nothing else`);
  if (indexed.scan(filter, after).some((one) => !isStored(one))) assert(indexed.index.hasMissed(filter, after), 'a trimmed match is a gap');
}

t.test('random appends, rollovers, trims, failovers and evictions → concurrent searches in both directions agree with a plain scan', async (t) => {
  const first = Number(process.env.TEST_SEED ?? 1);
  for (const seed of range(Number(process.env.INDEX_SEEDS ?? 8)).map((index) => first + index)) {
    const indexed = await new Indexed(seed, seed % 2 === 0 ? 20_000 : undefined).open();
    const { world } = indexed;
    const random = world.queue.random.fork('test');
    const rare = [
      () => ({ payload: Buffer.from('no message'), messages: undefined }),
      () => single(keyed('k7'), 300_000),
      () => batch(range(5000).map((index) => keyed(`k${index}`))),
    ];
    const some = (count: number) => range(count).map(() => (below(random, 400) === 0 ? rare[below(random, 3)]() : randomEntry(random)));
    await indexed.append(some(50));
    for (let round = 0; round < 14; round++) {
      const searches = Promise.all(range(3).map(() => compareWithScan(indexed, random)));
      searches.catch(() => {});
      const action = below(random, 10);
      if (action < 5) await indexed.append(some(below(random, action === 0 ? 1500 : 100)));
      else if (action < 7) await world.settle(indexed.log.roll());
      else if (action === 7) await world.settle(indexed.trim(indexed.all[below(random, indexed.all.length)].position));
      await world.settle(searches, 600_000);
      if (action === 8) await indexed.failOver();
      if (action === 9) indexed.index.follow();
    }
    await world.settle(indexed.index.close());
    t.equal(indexed.cache.bytes, 0, `seed ${seed}`);
    await world.end();
  }
});

/** Three ledgers of 2,000 entries. `rare` has one entry in each. */
async function inbox(cacheBytes?: number): Promise<Indexed> {
  const indexed = await new Indexed(1, cacheBytes).open();
  indexed.index.follow();
  for (const _ of range(3)) {
    await indexed.append(range(2000).map((index) => single(keyed(index === 500 ? 'rare' : `u${index}`))));
    await indexed.world.runFor(1000);
    await indexed.world.settle(indexed.log.roll());
  }
  await indexed.append([single(keyed('last'))]);
  await indexed.world.runFor(1000);
  return indexed;
}

t.test('a search reads only its matches: while the index follows the log, after an eviction, and after a failover', async (t) => {
  const indexed = await inbox(15_000);
  t.equal(await indexed.costOf('rare'), 3 + 1, 'and the one entry whose block was not finished');
  t.ok(indexed.cache.bytes <= 15_000);
  await indexed.failOver();
  t.equal(await indexed.costOf('rare'), 3 + 1);
  await indexed.world.end();
});

t.test('stored messages are indexed once for all who wait', async (t) => {
  const indexed = await new Indexed().open();
  await indexed.append(range(3000).map((index) => single(keyed(`u${index}`))));
  const found = await indexed.world.settle(Promise.all(range(100).map((index) => indexed.find(parseFilter(`key = 'u${30 * index}'`)))));
  t.ok(found.every(({ length }) => length === 1));
  t.equal(indexed.readCount, 3000 + 100);
  await indexed.world.end();
});

t.test('batches with many keys fill several blocks, and one with too many is found by every search', async (t) => {
  const indexed = await new Indexed().open();
  await indexed.append(range(6).map((number) => batch(range(50_000).map((index) => keyed(`${number}-${index}`)))));
  await indexed.append([{ ...batch(range(70_000).map((index) => keyed(`${index}`))), messages: undefined }, single(keyed('4-4'))]);
  await indexed.costOf('5-5');
  await indexed.world.runFor(1000);
  await indexed.failOver();
  t.equal(await indexed.costOf('4-4'), 3 + 2, 'and the two entries after the stored block');
  await indexed.world.end();
});

t.test('a stored index that is lost or damaged costs a scan, and is stored again', async (t) => {
  const damages = {
    deleted: (side) => side.delete(),
    'without its pages': async (side) => {
      await side.roll();
      await side.trim({ isForced: true });
    },
    'with a broken list': (side) => side.setProperties((all) => all.set('blocks.2', '[[')),
    'with pages in the wrong places': (side) =>
      side.setProperties((all) => all.set('blocks.2', JSON.stringify(JSON.parse(all.get('blocks.2')).map((one) => one.with(6, (one[6] + 1) % 3))))),
  };
  for (const [title, damage] of Object.entries(damages)) {
    const indexed = await inbox();
    const { world } = indexed;
    indexed.broker.crash();
    const other = world.broker();
    const side = await world.settle(other.logs.open(sideLogName(name, 'keyIndex'), smallOptions));
    side.keepAfter = beforeAll;
    await world.settle(damage(side));
    await world.settle(other.logs.close());
    await indexed.open();
    t.equal(await indexed.costOf('rare'), 6001 + 3, title);
    await world.runFor(1000);
    await indexed.failOver();
    t.equal(await indexed.costOf('rare'), 1 + 3);
    await world.end();
  }
});

t.test('dropping the pages of trimmed ledgers keeps those of the others, which share their ledger', async (t) => {
  const indexed = await new Indexed().open();
  const { world, log } = indexed;
  log.options = { ...log.options, entriesPerLedgerMax: 1e6 };
  const ends = [];
  for (const key of ['old', 'new']) {
    await indexed.append([single(keyed(key), 100), ...range(1500).map(() => single(keyed('other'), 100))]);
    ends.push(log.lastConfirmed);
    await world.settle(log.roll());
  }
  await indexed.append([single(keyed('other'))]);
  await indexed.costOf('new');
  await world.runFor(1000);
  const pagesCount = async () => (await world.settle(indexed.broker.logs.open(sideLogName(name, 'keyIndex'), smallOptions))).entriesCount;
  t.equal(await pagesCount(), 2);
  await world.settle(indexed.trim(ends[0]));
  await world.settle(indexed.index.dropTrimmed());
  t.equal(await pagesCount(), 1);
  await indexed.failOver();
  t.ok((await indexed.costOf('new')) < 10);
  await world.end();
});

t.test('the stored index goes with its ledgers, and with its topic', async (t) => {
  const trimmed = await inbox();
  await trimmed.world.settle(trimmed.trim(undefined));
  await trimmed.failOver();
  await trimmed.world.runFor(1000);
  t.notOk(trimmed.log.properties.has(indexKey));
  t.notOk(await trimmed.world.settle(trimmed.broker.logs.exists(sideLogName(name, 'keyIndex'))));
  await trimmed.world.end();

  const { world, index, log, broker } = await inbox();
  t.ok(await world.settle(broker.logs.exists(sideLogName(name, 'keyIndex'))));
  await world.settle(index.close().then(() => log.delete()));
  t.notOk(await world.settle(broker.logs.exists(sideLogName(name, 'keyIndex'))));
  await world.end();
});

t.test('a trim is a gap only for a filter that has lost a match, or whose loss is unknown', async (t) => {
  const indexed = await inbox();
  const { all, world } = indexed;
  const hasMissed = (text: string, number: number): boolean => indexed.index.hasMissed(parseFilter(text), all[number].position);
  await world.settle(indexed.trim(all[3999].position));
  t.same([hasMissed("key = 'rare'", 500), hasMissed("key = 'rare'", 2499), hasMissed("key = 'rare'", 2500)], [true, true, false]);
  t.same([hasMissed("key = 'last'", 0), hasMissed("key STARTS WITH 'last'", 0), hasMissed("key STARTS WITH 'last'", 3999)], [false, true, false]);
  await indexed.failOver();
  t.ok(hasMissed("key = 'last'", 0));
  await world.end();
});

t.test("one user's searches take turns with those of another", async (t) => {
  const { world, broker, index } = await inbox();
  const order = [];
  const accounts = new Accounts(broker.clock);
  const filter = parseFilter("key STARTS WITH 'x'");
  const search = (user: string) =>
    index.search({ filter, after: beforeAll, user: accounts.named(user) }, { entriesMax: 500, bytesMax: 1e6 }).then(() => order.push(user));
  await world.settle(Promise.all([...range(50).map(() => search('busy')), search('other')]));
  t.ok(order.indexOf('other') < 3);
  await world.end();
});
