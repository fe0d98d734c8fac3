import { errorCode } from '@daybook/runtime';
import t from 'tap';
import type { ManagedLedgers } from './managed-ledgers.ts';
import { Answers, LogWorld, readAll, smallOptions } from './testing/log-world.ts';

const name = 'tenant/ns/persistent/topic';
const go = new AbortController().signal;

t.test('unnamed ledgers: those of named logs and of others, or young ones → stay; old ones that nothing names → go', async (t) => {
  const world = new LogWorld();
  const { logs, cluster } = world.broker({ unnamedLedgerAgeMinMs: 60_000 });
  const log = await world.settle(logs.open(name, smallOptions));
  const cursor = await world.settle(log.openCursor('c', log.beforeFirst));
  const answers = new Answers(log);
  log.append(Buffer.from('m'));
  await world.runFor(100);
  cursor.acknowledge(answers.positions[0]!);
  await world.settle(cursor.flush());
  const sizes = { ensembleSize: 3, writeQuorumSize: 2, ackQuorumSize: 2, password: new Uint8Array(0) };
  const madeFor = (...pairs: [string, string][]) => new Map(pairs.map(([key, value]) => [key, Buffer.from(value)]));
  const create = async (...pairs: [string, string][]) =>
    (await world.settle(cluster.client.create({ ...sizes, customMetadata: madeFor(...pairs) }))).ledgerId;
  const blob = await create();
  // Ledgers of Pulsar and of another Daybook cluster on the same bookies.
  await create(['pulsar/managed-ledger', name]);
  await create(['pulsar/managed-ledger', name], ['daybook/owner', 'another']);
  const own: [string, string] = ['daybook/owner', 'local'];
  const lost = [
    await create(own, ['pulsar/managed-ledger', name]),
    await create(own, ['pulsar/managed-ledger', name], ['pulsar/cursor', 'c']),
    await create(own, ['pulsar/managed-ledger', 'tenant/ns/persistent/none']),
  ];
  const before = [...world.bookies.store.ledgers.keys()];
  t.equal(await world.settle(logs.removeUnnamedLedgers(go)), 0, 'too young');
  await world.runFor(60_000);
  const accepted = '/ledgers/idgen-long/HOB-0000000001';
  world.tree.values.set(accepted, { value: Buffer.alloc(0), version: 0 });
  t.equal(await world.settle(logs.removeUnnamedLedgers(go)), 0, 'made before older metadata was accepted');
  world.tree.values.delete(accepted);
  t.equal(await world.settle(logs.removeUnnamedLedgers(go)), 3);
  t.same(
    [...world.bookies.store.ledgers.keys()],
    before.filter((id) => !lost.includes(id)),
  );
  t.ok(world.bookies.store.ledgers.has(blob));
  log.append(Buffer.from('n'));
  await world.runFor(100);
  t.equal(answers.positions.length, 2, 'the log was not disturbed');
  await world.end();
});

t.test('unnamed ledgers: the records of a log cannot be read → its ledgers stay, those of others go', async (t) => {
  const world = new LogWorld();
  const { logs, cluster } = world.broker({ unnamedLedgerAgeMinMs: 0 });
  const log = await world.settle(logs.open(name, smallOptions));
  await world.settle(log.close());
  const sizes = { ensembleSize: 3, writeQuorumSize: 2, ackQuorumSize: 2, password: new Uint8Array(0) };
  const customMetadata = new Map([
    ['pulsar/managed-ledger', Buffer.from('tenant/ns/persistent/none')],
    ['daybook/owner', Buffer.from('local')],
  ]);
  await world.settle(cluster.client.create({ ...sizes, customMetadata }));
  world.tree.values.set(`/managed-ledgers/${name}`, { value: Buffer.from('nonsense'), version: 7 });
  t.equal(await world.settle(logs.removeUnnamedLedgers(go)), 1);
  t.same([...world.bookies.store.ledgers.keys()], [log.beforeFirst.ledgerId]);
});

t.test(
  'unnamed ledgers: one is looked at just when its owner names it → the owner does without it, or it stays; nothing acknowledged is lost',
  async (t) => {
    for (const writes of [1, 2, 3, 4, 5, 6]) {
      const world = new LogWorld();
      const { logs, session } = world.broker({ unnamedLedgerAgeMinMs: 0 });
      const other = world.broker({ unnamedLedgerAgeMinMs: 0 });
      // Right before the write with this number, by which a ledger of the log or of its cursor may get its name.
      let count = 0;
      const sweepBefore = async () => {
        if (++count < writes) {
          session.beforeWrite = sweepBefore;
          return;
        }
        await other.logs.removeUnnamedLedgers(go);
        await other.clock.sleep(10);
        for (const bookie of world.bookies.bookies.values()) bookie.collectGarbage((ledgerId) => world.bookies.store.ledgers.has(ledgerId));
      };
      session.beforeWrite = sweepBefore;
      const stored: string[] = [];
      for (let round = 0; round < 6; round++) {
        const error = await world.settle(publishAndRoll(logs, `m${round}`, stored)).catch((failure: Error) => failure);
        if (error !== undefined) t.equal(errorCode(error), 'MANAGED_LEDGER_FENCED', `write ${writes}`);
      }
      t.ok(stored.length >= 5, `write ${writes}: ${stored.length} of 6`);
      const log = await world.settle(world.broker().logs.open(name, smallOptions));
      const texts = (await world.settle(readAll(log))).map(({ text }) => text);
      t.same(
        stored.filter((text) => !texts.includes(text)),
        [],
        `write ${writes}`,
      );
      await world.end();
    }
  },
);

/** Opens the log, stores a message, goes to a new ledger, acknowledges the message before. */
async function publishAndRoll(logs: ManagedLedgers, text: string, stored: string[]): Promise<void> {
  const log = await logs.open(name, smallOptions);
  const cursor = await log.openCursor('c', log.beforeFirst);
  const told = new Promise<void>((resolve, reject) => {
    log.listen({ appended: () => resolve(), failed: (_, error) => reject(error), fenced: reject });
  });
  log.append(Buffer.from(text));
  await told;
  stored.push(text);
  await log.roll();
  cursor.acknowledgeUpTo(log.previous(log.lastConfirmed));
  await cursor.flush();
  await log.close();
}

t.test('a forced trim is asked for beside two others → it still drops what retention keeps', async (t) => {
  const world = new LogWorld();
  const log = await world.settle(world.broker().logs.open('tenant/ns/persistent/topic', smallOptions));
  log.keepAfter = log.beforeFirst;
  new Answers(log);
  log.append(Buffer.from('x'));
  await world.runFor(1000);
  await world.settle(log.roll());
  await world.settle(Promise.all([log.trim(), log.trim({ isForced: true }), log.trim()]));
  t.equal(log.entriesCount, 0);
});
