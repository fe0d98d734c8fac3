import { MessageEncoder } from '@daybook/proto';
import { withIdempotencyDigest } from '@daybook/proto/internal';
import t from 'tap';
import { idempotencyDigest } from '../../common/contract/idempotency.ts';
import { names, TopicWorld, testCaller } from '../../features/subscriptions/testing/topic-world.ts';
import { stateKinds } from '../../storage/state-kinds.ts';
import { sideLogName } from '../../storage/stored-state.ts';

const hourMs = 60 * 60_000;
const encoder = new MessageEncoder('p');
const entryOf = (sequenceId: number): Buffer => encoder.encode({ sequenceId: BigInt(sequenceId), publishTimeMs: 1, payload: Buffer.from('x') });
const keyed = (key: string): Buffer => withIdempotencyDigest(entryOf(0), idempotencyDigest(testCaller, key));

/** Publishes as a named WebSocket producer. The id of a duplicate is that of its original, in parentheses. */
async function send(world: TopicWorld, entries: readonly Buffer[]): Promise<string[]> {
  const ids: string[] = [];
  const session = {
    published: ({ ledgerId, entryId }, count, original) => {
      for (let index = 0; index < count; index++) ids.push(original ? `(${original[0]}:${original[1]})` : `${ledgerId}:${entryId + index}`);
    },
    publishFailed: (count) => ids.push(...Array(count).fill('failed')),
    ended: () => {},
  };
  const producer = await world.complete(world.topic.addProducer({ producerName: 'p', caller: { ...testCaller, protocol: 'websocket' } }, session));
  for (const entry of entries) producer.publish(entry);
  await world.queue.run({ until: () => ids.length === entries.length });
  producer.close();
  return ids;
}

const repeats = (ids: readonly string[]): string[] => ids.map((id) => `(${id})`);
const storedSends = (world: TopicWorld, firstSequenceId: number, lastSequenceId: number) =>
  world.complete(world.topic.publishing.storedSends({ producerName: 'p', firstSequenceId, lastSequenceId }));

t.test('keys arrive over many snapshots, with crashes and unloads → all hold, snapshots stay small, and all goes after the window', async (t) => {
  const world = await TopicWorld.open();
  const keys = names('k', 2200).map(keyed);
  const ids: string[] = [];
  for (let round = 0; round < 11; round++) {
    ids.push(...(await send(world, keys.slice(200 * round, 200 * round + 200))));
    if (round % 4 === 1) await world.crash();
    else if (round % 4 === 2) await world.complete(world.topic.unload()).then(() => world.load());
    await world.advance(21_000);
  }
  await world.crash();
  t.ok(world.log.cursors.get(stateKinds.idempotencyKeys.cursor).properties.size <= 4, 'the runs have been merged');
  t.same(await send(world, keys), repeats(ids));
  const hasKeysLog = () => world.complete(world.logsOfBroker().exists(sideLogName(world.log.name, 'idempotencyKeys')));
  t.ok(await hasKeysLog());
  await world.advance(hourMs + 1000);
  t.same([await hasKeysLog(), world.log.cursors.has(stateKinds.idempotencyKeys.cursor)], [false, false]);
  t.notMatch(await send(world, keys.slice(0, 1)), [/\(/]);
  await send(world, keys);
  await world.advance(21_000);
  await world.complete(world.topic.delete());
  t.notOk(await hasKeysLog(), 'it goes with its topic');
});

t.test('the keys expire while their topic is unloaded → it drops them when it loads, and takes new ones', async (t) => {
  const world = await TopicWorld.open();
  await send(world, [keyed('k')]);
  await world.complete(world.topic.unload());
  await world.advance(7 * hourMs);
  await world.load();
  await world.advance(1000);
  t.same([...world.log.cursors.keys()], []);
  const [id, repeat] = await send(world, [keyed('k'), keyed('k')]);
  t.equal(repeat, `(${id})`);
  t.same([...world.log.cursors.keys()], [stateKinds.sends.cursor, stateKinds.idempotencyKeys.cursor]);
});

t.test('an append times out, and is stored later → its resend is recognised', async (t) => {
  const world = await TopicWorld.open();
  await send(world, [entryOf(1)]);
  for (const bookie of world.bookies.bookies.values()) bookie.stall();
  t.same(await send(world, [entryOf(2)]), ['failed']);
  await t.rejects(storedSends(world, 2, 2), { code: 'TOPIC_UNAVAILABLE' });
  for (const bookie of world.bookies.bookies.values()) bookie.resume();
  await world.advance(1000);
  const { ledgerId, entryId } = world.log.lastConfirmed;
  t.same(await storedSends(world, 2, 2), [[ledgerId, entryId, [0]]]);
});

t.test('a log as 0.6.0 has left it, with keys in its snapshot and no record of sends → keys and resends are recognised', async (t) => {
  const world = await TopicWorld.open();
  const [id] = await send(world, [entryOf(77)]);
  const storedAtMs = BigInt(Math.floor(world.clock.wallMs()));
  const snapshot = new Map(names('k', 200).map((key) => [idempotencyDigest(testCaller, key), storedAtMs]));
  await world.complete(world.log.deleteCursor(stateKinds.sends.cursor));
  await world.complete(world.log.openCursor(stateKinds.idempotencyKeys.cursor, world.log.lastConfirmed, snapshot));
  await world.crash();
  t.same([...world.log.cursors.keys()], [stateKinds.idempotencyKeys.cursor]);
  t.same(
    (await storedSends(world, 77, 77)).map(([ledgerId, entryId]) => `${ledgerId}:${entryId}`),
    [id],
  );
  await send(world, [keyed('new')]);
  await world.advance(21_000);
  await world.crash();
  t.same(await send(world, [keyed('k0'), keyed('k199')]), ['(-1:-1)', '(-1:-1)']);
});

t.test('consumed entries with keys → a trim removes them at once, and the records outlive them', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ retention_policies: { retentionTimeInMinutes: 0, retentionSizeInMB: 0 } });
  // Uneven ids make the record too large for a snapshot.
  const ids = await send(world, [keyed('k'), ...Array.from({ length: 3000 }, (_, index) => entryOf(2 * index + 2 + Number(index % 4 === 3)))]);
  await world.crash();
  await world.complete(world.topic.storage.trim());
  t.equal(world.log.entriesCount, 0);
  await world.crash();
  world.reads.length = 0;
  t.same(
    (await storedSends(world, 3, 6)).map(([ledgerId, entryId, offsets]) => [`${ledgerId}:${entryId}`, offsets]),
    [
      [ids[2], [1]],
      [ids[3], [3]],
    ],
  );
  t.same(world.reads, [], 'the log is not searched');
  t.same(await send(world, [keyed('k')]), repeats(ids.slice(0, 1)));
  await world.advance(6 * hourMs + 1000);
  t.notOk(world.log.cursors.has(stateKinds.sends.cursor));
});
