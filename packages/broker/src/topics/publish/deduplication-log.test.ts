import { encodeMessage, MessageEncoder, type Position } from '@daybook/proto';
import * as fc from 'fast-check';
import t from 'tap';
import type { ProducerSession, TopicProducer } from '../../common/contract/topic.ts';
import { TopicWorld, testCaller, textOf } from '../../features/subscriptions/testing/topic-world.ts';

/** A producer that counts, and may send something again; its messages say who sent them, and under which sequence id. */
class Counting implements ProducerSession {
  /** Entry ids, -1 for what was stored before; in the order of the answers. */
  readonly answers: number[] = [];
  producer!: TopicProducer;

  static async join(world: TopicWorld, producerName: string, initialSequenceId?: bigint): Promise<Counting> {
    const session = new Counting();
    session.producer = await world.complete(world.topic.addProducer({ producerName, initialSequenceId, caller: testCaller }, session));
    return session;
  }

  send(sequenceId = this.producer.nextSequenceId()): void {
    const { producerName } = this.producer;
    const payload = Buffer.from(`${producerName}${sequenceId}`);
    const entry = new MessageEncoder(producerName).encode({ sequenceId, publishTimeMs: 0, payload });
    this.producer.publish(entry, { producerName, sequenceId, publishTimeMs: 0 });
  }

  published({ entryId }: Position, count: number): void {
    for (let i = 0; i < count; i++) this.answers.push(entryId < 0 ? -1 : entryId + i);
  }

  publishFailed(): void {}
  ended(): void {}
}

const enabled = { deduplicationEnabled: true };

t.test('deduplication: a message is sent again → not stored, answered in its turn; counted as received', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(enabled);
  const p = await Counting.join(world, 'p');
  for (const sequenceId of [0n, 1n, 0n, 2n, 2n, 1n, 3n]) p.send(sequenceId);
  t.same(p.answers, [], 'never from inside publish');
  await world.settle();
  t.same(p.answers, [0, 1, -1, 2, -1, -1, 3]);
  p.send(3n);
  await world.settle();
  t.equal(p.answers.at(-1), -1);
  t.match(world.topic.stats(), { deduplicationStatus: 'Enabled', msgInCounter: 8 });
  t.equal(world.log.entriesCount, 4);
  const q = await Counting.join(world, 'q');
  q.send(0n);
  await world.settle();
  t.same(q.answers, [4], 'each name counts for itself');
});

t.test('deduplication: a first chunk is refused → so are the others, and a retry is stored', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ ...enabled, delayed_delivery_policies: { active: true, maxDeliveryDelayInMillis: 1000 } });
  const { producer, answers } = await Counting.join(world, 'p');
  const lists = { properties: [], encryptionKeys: [], replicateTo: [] };
  const times = { publishTimeMs: world.clock.wallMs(), deliverAtMs: world.clock.wallMs() + 1500 };
  const metadata = { ...lists, ...times, producerName: 'p', sequenceId: 0n, uuid: 'p-0', chunksCount: 2 };
  const chunks = [0, 1].map((chunkId) => encodeMessage({ metadata: { ...metadata, chunkId }, payload: Buffer.of(1) }));
  for (const [chunkId, chunk] of chunks.entries()) {
    t.throws(() => producer.publish(chunk), /delay/);
    const concurrent = { ...metadata, deliverAtMs: undefined, sequenceId: 1n, uuid: 'p-1', chunkId, chunksCount: 3 };
    producer.publish(encodeMessage({ metadata: concurrent, payload: Buffer.of(1) }));
    await world.advance(1000);
  }
  for (const chunk of chunks) producer.publish(chunk);
  await world.settle();
  t.same(answers, [0, 1, 2, 3]);
});

t.test('deduplication: a producer comes back → it goes on where it was, or where it says', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(enabled);
  const first = await Counting.join(world, 'p');
  for (let i = 0; i < 3; i++) first.send();
  first.producer.close();
  const second = await Counting.join(world, 'p');
  t.equal(second.producer.nextSequenceId(), 3n, 'also behind what is still under way');
  second.producer.close();
  const third = await Counting.join(world, 'p', 0n);
  for (let i = 0; i < 3; i++) third.send();
  await world.settle();
  t.same(third.answers, [-1, -1, 3]);
});

t.test('deduplication: switched on, off, and on again → counts from then on; the log is held back no longer than that', async (t) => {
  const world = await TopicWorld.open();
  const p = await Counting.join(world, 'p');
  p.send(0n);
  world.setPolicies(enabled);
  await world.settle();
  for (const sequenceId of [0n, 0n]) p.send(sequenceId);
  await world.settle();
  t.same(p.answers, [0, 1, -1]);
  t.same([...world.log.cursors.keys()], ['pulsar.dedup']);
  t.same(world.topic.subscriptionNames, []);
  await t.rejects(world.consumer({ subscription: 'pulsar.dedup' }), { code: 'TOPIC_CONSUMER_BUSY' });
  world.setPolicies({});
  await world.settle();
  p.send(0n);
  await world.settle();
  t.same(p.answers, [0, 1, -1, 2]);
  t.same([...world.log.cursors.keys()], []);
});

t.test('deduplication: appends fail → the topic is opened again, as only that tells what is stored', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(enabled);
  const p = await Counting.join(world, 'p');
  for (const bookie of world.bookies.bookies.values()) bookie.stall();
  p.send();
  await world.advance(10_000);
  t.match(world.lost, { code: 'MANAGED_LEDGER_APPEND_TIMED_OUT' });
});

const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ send: fc.integer({ min: 1, max: 5 }) }) },
  { weight: 4, arbitrary: fc.record({ again: fc.integer({ min: 1, max: 5 }) }) },
  { weight: 2, arbitrary: fc.constantFrom('settle', 'rejoin') },
  { weight: 3, arbitrary: fc.constantFrom('unload', 'crash', 'snapshot', 'trim') },
);

t.test('deduplication: unloads, crashes, snapshots and trimming at any time → each message is stored exactly once', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), async (steps) => {
      const world = await TopicWorld.open();
      world.setPolicies(enabled);
      // It keeps what nobody has looked at yet.
      await world.complete(world.topic.createSubscription('s', 'earliest'));
      const places = new Map<string, Set<string>>();
      /** Reads and acknowledges all there is, so that nothing but deduplication keeps the log. */
      const look = async () => {
        const all = await world.consumer({ type: 'Exclusive' });
        await world.advance(100);
        for (const delivery of all.deliveries) {
          const text = textOf(delivery);
          const { ledgerId, entryId } = delivery.entry.position;
          places.set(text, (places.get(text) ?? new Set()).add(`${ledgerId}:${entryId}`));
          all.consumer.acknowledge([delivery.entry.position]);
        }
        all.consumer.close();
        await world.advance(1000);
      };
      let next = 0;
      /** All before it are known to be stored. */
      let answered = 0;
      let p = await Counting.join(world, 'p');
      const rejoin = async () => {
        p = await Counting.join(world, 'p');
        // Nobody knows what became of the last ones: they go again, and a few more.
        for (let sequenceId = Math.max(0, answered - 2); sequenceId < next; sequenceId++) p.send(BigInt(sequenceId));
      };
      for (const one of steps) {
        if (typeof one === 'object' && 'send' in one) for (let i = 0; i < one.send; i++) p.send(BigInt(next++));
        else if (typeof one === 'object')
          for (let sequenceId = Math.max(0, next - one.again); sequenceId < next; sequenceId++) p.send(BigInt(sequenceId));
        else if (one === 'settle') await world.settle();
        else if (one === 'snapshot') await world.advance(130_000);
        else if (one === 'rejoin') {
          p.producer.close();
          await rejoin();
        } else if (one === 'trim') {
          await look();
          await world.complete(world.log.roll());
          await world.complete(world.log.trim());
        } else {
          if (one === 'unload') {
            await world.complete(world.topic.unload());
            await world.load();
          } else await world.crash();
          await rejoin();
        }
        if (one === 'settle' || one === 'snapshot' || one === 'trim') answered = next;
      }
      await world.settle();
      await look();
      for (let sequenceId = 0; sequenceId < next; sequenceId++) {
        const found = [...(places.get(`p${sequenceId}`) ?? [])];
        if (found.length !== 1) throw new Error(`p${sequenceId} is stored at ${found.join(' ') || 'no place'}`);
      }
    }),
    { numRuns: 150 },
  );
});
