import { emptyManagedLedgerInfo, encodeManagedLedgerInfo, type LedgerId, newLedgerInfo } from '@daybook/proto';
import t from 'tap';
import { defaultSettings } from '../settings.ts';
import { Answers, LogWorld, position, readAll, smallOptions, type TestBroker } from '../testing/log-world.ts';
import { LedgerList, propertiesBytesMax } from './ledger-list.ts';

const name = 'tenant/ns/persistent/topic';
const go = new AbortController().signal;

/** Appends one message to each of so many new ledgers, and says how many were acknowledged before the broker died. */
async function fill(world: LogWorld, broker: TestBroker, texts: readonly string[]): Promise<number> {
  const log = await world.settle(broker.logs.open(name, smallOptions));
  const answers = new Answers(log);
  for (const [index, text] of texts.entries()) {
    log.append(Buffer.from(text));
    await world.queue.run({ until: () => answers.positions.length > index || broker.session.isDead, untilMs: world.queue.nowMs + 60_000 });
    if (broker.session.isDead) break;
    await world.queue.run({ until: settled(log.roll(), broker), untilMs: world.queue.nowMs + 60_000 });
  }
  return answers.positions.length;
}

function settled(promise: Promise<unknown>, broker: TestBroker): () => boolean {
  let isDone = false;
  const done = () => {
    isDone = true;
  };
  promise.then(done, done);
  return () => isDone || broker.session.isDead;
}

const texts = (count: number, from = 0) => Array.from({ length: count }, (_, index) => `m${from + index}`);
const keysOf = (world: LogWorld) => [...world.tree.values.keys()].map((path) => path.split('/').at(-1));

t.test('ledger list: more ledgers than its record takes → older ones have their own, all are there after a start, trimmed ones go', async (t) => {
  const world = new LogWorld();
  const settings = { ledgersPerRecord: 3, cursorBurstWritesMax: 0 };
  const first = world.broker(settings);
  const log = await world.settle(first.logs.open(name, smallOptions));
  await world.settle(log.openCursor('c', log.beforeFirst));
  await fill(world, first, texts(20));
  t.same(keysOf(world), ['topic', 'c', '=ledgers-1-3', '=ledgers-4-6', '=ledgers-7-9', '=ledgers-10-12', '=ledgers-13-15']);
  first.crash();

  const second = world.broker(settings);
  const again = await world.settle(second.logs.open(name, smallOptions));
  const stored = await world.settle(readAll(again));
  t.same(
    stored.map(({ text }) => text),
    texts(20),
  );
  again.cursors.get('c')?.acknowledgeUpTo(stored[7]!.position);
  await world.settle(again.trim());
  await world.runFor(1_000);
  t.same(keysOf(world), ['topic', 'c', '=ledgers-7-9', '=ledgers-10-12', '=ledgers-13-15']);
  t.equal(world.bookies.store.ledgers.size, 14, 'twelve with a message, the open one, that of the cursor');
  second.crash();

  const third = world.broker(settings);
  const last = await world.settle(third.logs.open(name, smallOptions));
  t.same(
    (await world.settle(readAll(last))).map(({ text }) => text),
    texts(12, 8),
  );
  await world.settle(last.delete());
  await world.runFor(1_000);
  t.same([world.tree.values.size, world.bookies.store.ledgers.size], [0, 0], 'deleted with all its lists');
  await world.end();
});

t.test('ledger list: killed at each write while ledgers move to records of their own → the next owner has all of them', async (t) => {
  for (let step = 1; step <= 30; step++) {
    const world = new LogWorld();
    const settings = { ledgersPerRecord: 2 };
    const broker = world.broker(settings);
    const log = await world.settle(broker.logs.open(name, smallOptions));
    await world.settle(log.openCursor('c', log.beforeFirst));
    let count = 0;
    const killAt = () => {
      if (++count === step) broker.crash();
      else broker.session.beforeWrite = killAt;
    };
    broker.session.beforeWrite = killAt;
    const acknowledgedCount = await fill(world, broker, texts(12));
    if (!broker.session.isDead) broker.crash();
    const next = world.broker(settings);
    const again = await world.settle(next.logs.open(name, smallOptions));
    const stored = (await world.settle(readAll(again))).map(({ text }) => text);
    t.same(stored, texts(stored.length), `step ${step}`);
    t.ok(stored.length >= acknowledgedCount, `step ${step}: ${acknowledgedCount} acknowledged, ${stored.length} stored`);
    await fill(world, next, texts(12, stored.length));
    t.same(
      (await world.settle(readAll(again))).map(({ text }) => text),
      texts(stored.length + 12),
    );
    await world.end();
  }
});

t.test('ledger list: years of ledgers → opens, rolls and loads again; no value comes near what the store takes', async (t) => {
  const world = new LogWorld();
  const { logs, session, clock } = world.broker();
  const log = await world.settle(logs.open(name, smallOptions));
  await world.settle(log.openCursor('forgotten', log.beforeFirst));
  await world.settle(log.close());
  // As they would be after years: ledger ids beyond 2^50 take the most bytes.
  const countMax = 300_000;
  const base = 2 ** 52;
  world.bookies.store.nextId = base + countMax;
  const context = { store: session, clock, random: world.queue.random.fork('list'), settings: defaultSettings };
  const list = await LedgerList.read(context, name);
  const closed = (index: number) => ({ ...newLedgerInfo((base + index) as LedgerId), entries: 50_000, size: 2 ** 40, timestampMs: 2 ** 41 });
  const ledgers = Array.from({ length: countMax }, (_, index) => closed(index));
  await world.settle(list.update((info) => ({ ...info, ledgers: [...info.ledgers, ...ledgers] }), go));
  // Its last ledger has to exist.
  const last = world.bookies.store.ledgers.values().next().value!;
  world.bookies.store.set((base + countMax - 1) as LedgerId, last.metadata, 0);

  const again = await world.settle(logs.open(name, smallOptions));
  t.equal(again.internalStats().ledgers.length, countMax + 1, 'the first and all these, with a new one in place of the last, which was empty');
  t.equal(again.countBetween(again.beforeFirst, position(base + countMax, 0)), (countMax - 1) * 50_000);
  const answers = new Answers(again);
  again.append(Buffer.from('m'));
  await world.runFor(100);
  t.equal(answers.positions.length, 1);
  await world.settle(again.roll());
  await world.settle(again.close());
  const largest = Math.max(...[...world.tree.values.values()].map(({ value }) => value.length));
  t.ok(largest < 100_000, `${largest} bytes`);
  const reads = world.tree.readsCount;
  t.ok(await world.settle(logs.exists(name)));
  t.equal(world.tree.readsCount - reads, 1, 'whether it exists takes one read');
  await world.end();
});

t.test('ledger list: as many properties as are taken, in large and small ones → the log rolls, loads and forgets them again', async (t) => {
  for (const valueLength of [0, 100, 100_000]) {
    const world = new LogWorld();
    const broker = world.broker();
    const log = await world.settle(broker.logs.open(name, smallOptions));
    await world.settle(log.openCursor('c', log.beforeFirst));
    let step = Math.ceil(100_000 / (2 * valueLength + 10));
    let count = 0;
    while (step >= 1) {
      const add = (properties: Map<string, string>) => {
        for (let i = 0; i < step; i++) properties.set(`ß${count + i}`, 'ß'.repeat(valueLength));
      };
      const error = await world.settle(log.setProperties(add)).catch((refusal: Error) => refusal);
      if (error === undefined) count += step;
      else {
        t.match(error, { code: 'MANAGED_LEDGER_PROPERTIES_TOO_LARGE', message: /limited to 262144 bytes in total/ });
        step = Math.floor(step / 2);
      }
    }
    t.ok(count * (2 * valueLength + 12) > 150_000, `${count} properties`);
    await fill(world, broker, texts(5));
    await world.settle(log.close());
    const again = await world.settle(broker.logs.open(name, smallOptions));
    t.equal(again.properties.size, count);
    await world.settle(again.setProperties((properties) => properties.delete('ß0')));
    t.equal(again.properties.size, count - 1);
    t.equal((await world.settle(readAll(again))).length, 5);
    await world.settle(again.close());
    await world.end();
  }
});

t.test('ledger list: properties and ledgers at their most → one value takes both', async (t) => {
  const id = (2 ** 53 - 1) as LedgerId;
  const ledger = { ...newLedgerInfo(id), entries: 2 ** 53 - 1, size: 2 ** 53 - 1, timestampMs: 2 ** 53 - 1 };
  const ledgers = Array(2 * defaultSettings.ledgersPerRecord).fill(ledger);
  // Twenty million older ledgers: six years of one each ten seconds.
  const older = Array(20_000).fill({ first: id, last: id });
  const bytes = encodeManagedLedgerInfo({ ...emptyManagedLedgerInfo, ledgers, older }).length + propertiesBytesMax;
  t.ok(bytes < 1_000_000, `${bytes} bytes`);
});
