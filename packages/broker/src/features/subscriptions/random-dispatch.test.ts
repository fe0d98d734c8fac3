import assert from 'node:assert/strict';
import { encodeMessage } from '@daybook/proto';
import * as fc from 'fast-check';
import t from 'tap';
import { TopicWorld } from './testing/topic-world.ts';

const metadata = { publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };

/** Consumers come and go while reads are slow. Each checks the order of what it gets, as a client that joins chunks needs it. */
class Scenario {
  clients = [];
  sending = [];
  startedCount = 0;
  /** The keys of complete messages, in the order of their last chunks. */
  unacknowledged = new Map();
  violations = [];

  constructor(world, type, isCredit) {
    Object.assign(this, { world, type, isCredit });
  }

  /** One of two producers sends its next chunk, or starts a message. */
  async sendChunk(number) {
    const producer = number % 2;
    this.sending[producer] ??= { index: this.startedCount++, key: `k${(number % 5) % 2}`, chunksCount: 1 + (number % 3), sentCount: 0 };
    const message = this.sending[producer];
    const { index, key, chunksCount } = message;
    const chunkId = message.sentCount++;
    if (message.sentCount === chunksCount) {
      this.unacknowledged.set(index, key);
      this.sending[producer] = undefined;
    }
    const own = {
      producerName: `p${producer}`,
      sequenceId: BigInt(index),
      partitionKey: key,
      ...(chunksCount > 1 && { uuid: `u${index}`, chunkId, chunksCount }),
    };
    await this.world.publishEntries(encodeMessage({ metadata: { ...metadata, ...own }, payload: Buffer.from('x') }));
  }

  async publish(number) {
    do await this.sendChunk(number);
    while (this.sending[number % 2] !== undefined);
  }

  async join(number) {
    const { world, type, isCredit } = this;
    if (type === 'Exclusive' && this.clients.length > 0) return;
    const flow = isCredit ? { kind: 'credit' } : { kind: 'window', size: 1 + (number % 3) };
    const client = Object.assign(await world.consumer({ type, flow, joinsChunks: !isCredit, priorityLevel: number % 2 }), {
      held: new Set(),
      nextChunks: [],
    });
    client.onDeliver = (deliveries) => {
      for (const { message } of deliveries) this.#received(client, message.metadata);
    };
    client.onDeliver(client.deliveries);
    this.clients.push(client);
    this.permit(number, client);
  }

  leave(_number, client) {
    client?.consumer.close();
    this.clients = this.clients.filter((other) => other !== client);
  }

  permit(number, client) {
    if (this.isCredit) client?.consumer.permit(1 + (number % 3));
  }

  acknowledge(number, client) {
    const index = client && [...client.held][number % client.held.size];
    if (index === undefined) return;
    client.held.delete(index);
    this.unacknowledged.delete(index);
    client.consumer.acknowledge([
      client.deliveries.findLast(({ message: { metadata: one } }) => Number(one.sequenceId) === index && isLast(one)).entry.position,
    ]);
  }

  redeliver(_number, client) {
    client?.held.clear();
    client?.consumer.negativeAcknowledge('all', 0);
  }

  wait(number) {
    return this.world.advance([1, 3, 6, 30, 1100][number % 5]);
  }

  #received(client, facts) {
    const { chunkId = 0 } = facts;
    const index = Number(facts.sequenceId);
    if (chunkId > (client.nextChunks[index] ?? 0)) this.violations.push(`chunk ${chunkId} of message ${index} came without its predecessor`);
    client.nextChunks[index] = isLast(facts) ? 0 : chunkId + 1;
    if (!isLast(facts)) return;
    const isOrderedWith = (key) => (this.type === 'Key_Shared' ? key === facts.partitionKey : this.type !== 'Shared');
    for (const [earlier, key] of this.unacknowledged) {
      if (earlier === index) break;
      if (isOrderedWith(key) && !client.held.has(earlier)) this.violations.push(`message ${index} overtook ${earlier}`);
    }
    client.held.add(index);
  }
}

const isLast = ({ chunkId = 0, chunksCount = 1 }) => chunkId === chunksCount - 1;
const action = fc.constantFrom('publish', 'sendChunk', 'join', 'leave', 'permit', 'acknowledge', 'redeliver', 'wait', 'wait');
const steps = fc.array(fc.tuple(action, fc.nat(59), fc.nat(11)), { maxLength: 80, size: 'max' });

for (const type of ['Exclusive', 'Failover', 'Shared', 'Key_Shared']) {
  t.test(`${type}: with slow reads and changing consumers, every message arrives whole and in the promised order`, async () => {
    const property = fc.property(steps, fc.boolean(), async (program, isCredit) => {
      const world = await TopicWorld.open();
      const read = world.log.read.bind(world.log);
      world.log.read = (...parameters) => read(...parameters).finally(() => world.clock.sleep(5));
      const scenario = new Scenario(world, type, isCredit);
      await scenario.join(1);
      for (const [name, number, who] of program) await scenario[name](number, scenario.clients[who % scenario.clients.length]);
      for (const producer of [0, 1]) await scenario.publish(producer);
      await scenario.join(0);
      const { cursor } = world.topic.subscriptions.get('s');
      for (let round = 0; round < 200 && cursor.backlog > 0; round++) {
        for (const client of scenario.clients) for (const name of ['acknowledge', 'permit']) scenario[name](2, client);
        await world.advance(100);
      }
      assert.deepEqual([scenario.violations, cursor.backlog, [...scenario.unacknowledged]], [[], 0, []]);
    });
    await fc.assert(property);
  });
}
