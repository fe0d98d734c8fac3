import { decodeMessage, type Position } from '@daybook/proto';
import t from 'tap';
import type { ProducerOptions, ProducerSession, TopicProducer } from '../../../common/contract/topic.ts';
import { stateKinds } from '../../../storage/state-kinds.ts';
import { TopicWorld, testCaller } from '../../subscriptions/testing/topic-world.ts';
import { replicatedEntry } from './testing/replicated-entry.ts';

class Sender implements ProducerSession {
  /** For each receipt, whether the entry was stored. */
  readonly stored: boolean[] = [];
  hasEnded = false;
  producer!: TopicProducer;
  #world!: TopicWorld;

  static async join(world: TopicWorld, options: Partial<ProducerOptions> = { replicatesFrom: 'a' }): Promise<Sender> {
    const sender = new Sender();
    const named = { producerName: 'pulsar.repl.a-->b', initialSequenceId: undefined, caller: testCaller };
    sender.producer = await world.complete(world.topic.addProducer({ ...named, ...options }, sender));
    sender.#world = world;
    return sender;
  }

  async send(...entries: Buffer[]): Promise<boolean[]> {
    for (const entry of entries) this.producer.publish(entry);
    await this.#world.settle();
    return this.stored.splice(0);
  }

  published({ ledgerId }: Position, count: number): void {
    this.stored.push(...Array(count).fill(ledgerId >= 0));
  }

  publishFailed(): void {}

  ended(): void {
    this.hasEnded = true;
  }
}

const run = (ledgerId: number, from: number, to: number, publishTimeMs = 1000): Buffer[] =>
  Array.from({ length: to - from }, (_, index) => replicatedEntry(`${ledgerId}:${from + index}`, undefined, { publishTimeMs }));
const times = (count: number, value: boolean): boolean[] => Array(count).fill(value);
const local = (sequenceId: bigint): Buffer => replicatedEntry(undefined, 'local', { replicatedFrom: undefined, sequenceId });

t.test('situation 1: distinct entries with one producer name and sequence id → all stored, and a local namesake is undisturbed', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ deduplicationEnabled: true });
  const namesake = await Sender.join(world, { producerName: 'p' });
  t.same(await namesake.send(local(5n)), [true]);
  const replicator = await Sender.join(world);
  const high = { sequenceId: 99n };
  t.same(await replicator.send(...run(7, 0, 3), replicatedEntry('7:3', 'x', high), ...run(7, 2, 3)), [...times(4, true), false]);
  t.same(await replicator.send(replicatedEntry(undefined, 'x', high), replicatedEntry(undefined, 'y', high)), [true, true], 'without positions');
  t.same(await namesake.send(local(6n)), [true]);
  await world.crash();
  t.same(await (await Sender.join(world, { producerName: 'p' })).send(local(6n), local(7n)), [false, true]);
});

t.test('situation 2: the receiver crashes or unloads, before or after a snapshot → resent entries are not stored again', async (t) => {
  const world = await TopicWorld.open();
  await (await Sender.join(world)).send(...run(7, 0, 200));
  await world.crash();
  t.same(await (await Sender.join(world)).send(...run(7, 10, 300)), [...times(190, false), ...times(100, true)]);
  await world.advance(11_000);
  t.equal(world.log.cursors.get(stateKinds.sourcePositions.cursor)?.backlog, 0, 'the snapshot frees the log');
  await (await Sender.join(world)).send(...run(8, 0, 5));
  await world.crash();
  t.same(await (await Sender.join(world)).send(...run(7, 20, 300), ...run(8, 0, 6)), [...times(285, false), true]);
  await world.complete(world.topic.unload());
  await world.load();
  t.same(await (await Sender.join(world)).send(...run(8, 5, 7)), [false, true]);
  t.same(world.topic.subscriptionNames, []);
});

t.test('a snapshot while appends are under way, and then a crash → what was lost is stored when it comes again', async (t) => {
  const world = await TopicWorld.open();
  const replicator = await Sender.join(world);
  await replicator.send(...run(7, 0, 2));
  for (const bookie of world.bookies.bookies.values()) bookie.stall();
  await replicator.send(...run(7, 2, 4));
  void world.topic.publishing.takeSnapshots();
  await world.settle();
  t.equal(world.log.cursors.get(stateKinds.sourcePositions.cursor)?.properties.size, 0);
  for (const bookie of world.bookies.bookies.values()) bookie.resume();
  await world.crash();
  await (await Sender.join(world)).send(...run(7, 0, 4));
  t.equal(world.log.entriesCount, 4);
});

t.test('a restored source resends old entries, then new ones below the highest position → only the new ones are stored', async (t) => {
  const world = await TopicWorld.open();
  await (await Sender.join(world)).send(...run(7, 0, 200), ...run(8, 0, 200), ...run(9, 0, 200));
  t.same(await (await Sender.join(world)).send(...run(7, 190, 200), ...run(8, 3, 6, 2000)), [...times(10, false), ...times(3, true)]);
  await world.crash();
  t.same(await (await Sender.join(world)).send(...run(8, 5, 7, 2000), ...run(9, 0, 2)), [false, true, true, true]);
});

t.test('a rebuilt source uses the same positions, sequence ids and times for other messages → all stored', async (t) => {
  const world = await TopicWorld.open();
  await (await Sender.join(world)).send(...run(0, 0, 200));
  await world.crash();
  t.same(await (await Sender.join(world)).send(replicatedEntry('0:0', 'other'), ...run(0, 1, 3)), times(3, true));
});

t.test("a client or another cluster's replicator forges positions → stored without them, so the real entries are stored too", async (t) => {
  const world = await TopicWorld.open();
  const replicator = await Sender.join(world);
  await (await Sender.join(world, {})).send(...run(7, 0, 1));
  await (await Sender.join(world, { replicatesFrom: 'c' })).send(...run(7, 1, 2));
  t.notOk(replicator.hasEnded, 'the same name evicts nobody');
  const stored = await world.complete(world.log.read(world.log.beforeFirst, { entriesMax: 9, bytesMax: 9999 }));
  t.same(
    stored.flatMap(({ payload }) => decodeMessage(payload).metadata.properties),
    [],
  );
  await world.crash();
  t.same(await (await Sender.join(world)).send(...run(7, 0, 2)), [true, true]);
});

t.test('a replicator → passes the policies of the origin, is no publisher, and replaces its predecessor', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ max_producers_per_topic: 1, max_message_size: 10, delayed_delivery_policies: { active: true, maxDeliveryDelayInMillis: 1 } });
  const stale = await Sender.join(world);
  const exclusive = await Sender.join(world, { producerName: 'only', accessMode: 'Exclusive' });
  const late = replicatedEntry('7:0', 'x'.repeat(100), { deliverAtMs: 2 ** 50 });
  t.throws(() => exclusive.producer.publish(late));
  stale.producer.publish(late);
  const replicator = await Sender.join(world);
  t.ok(stale.hasEnded);
  t.same(await replicator.send(late, ...run(7, 1, 2)), [false, true]);
  t.same(
    world.topic.stats().publishers.map(({ producerName }) => producerName),
    ['only'],
  );
  exclusive.producer.close();
  t.equal(world.topic.usage.producersCount, 1, 'the topic is not inactive');
});

t.test('markers → passed on once the entries before them are stored, and only from a replicator', async (t) => {
  const world = await TopicWorld.open();
  const seen: unknown[] = [];
  world.topic.publishing.markerListener = {
    replicatorConnected() {},
    markerReceived: (cluster, { type, payload }) => seen.push([cluster, type, Buffer.from(payload).toString(), world.log.entriesCount]),
  };
  const marker = (markerType: number): Buffer => replicatedEntry('1:1', 'payload', { markerType });
  await (await Sender.join(world, {})).send(marker(11));
  t.same(await (await Sender.join(world)).send(marker(10), ...run(7, 0, 2), marker(13)), [false, true, true, false]);
  t.match(seen, [
    ['a', 10, 'payload'],
    ['a', 13, 'payload', 2],
  ]);
  t.equal(seen.length, 2);
});
