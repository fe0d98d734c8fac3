import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { MemoryTree, paths } from '@daybook/metadata';
import { decodePulsarFrame, encodePulsarFrame, parseTopicName } from '@daybook/proto';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { createRecord } from '../../../cluster/policies/records.ts';
import { BinaryLink } from './binary-link.ts';

/** Timers fire only when a test passes time. */
class SteppedClock extends RealClock {
  #nowMs = 0;
  readonly #timers = new Set<{ atMs: number; task: () => void }>();

  override monoMs(): number {
    return this.#nowMs;
  }

  override after(delayMs: number, task: () => void) {
    const timer = { atMs: this.#nowMs + delayMs, task };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  pass(ms: number): void {
    this.#nowMs += ms;
    for (const timer of [...this.#timers]) if (timer.atMs <= this.#nowMs && this.#timers.delete(timer)) timer.task();
  }
}

/** A broker that answers each command as `script` says, or else in the plainest way. */
async function scriptedBroker(t, script = {}) {
  const sockets: Socket[] = [];
  const seen = [];
  const handlers = {
    CONNECT: (_, reply) => reply('CONNECTED', { serverVersion: 'scripted' }),
    PARTITIONED_METADATA: ({ requestId }, reply) => reply('PARTITIONED_METADATA_RESPONSE', { requestId, partitions: 0 }),
    LOOKUP: ({ requestId }, reply) => reply('LOOKUP_RESPONSE', { requestId, response: 'Connect', brokerServiceUrl: url }),
    PRODUCER: ({ requestId }, reply) => reply('PRODUCER_SUCCESS', { requestId, producerName: 'p' }),
    SEND: ({ producerId, sequenceId }, reply) => reply('SEND_RECEIPT', { producerId, sequenceId }),
    ...script,
  };
  const server = createServer((socket) => {
    sockets.push(socket);
    let input = Buffer.alloc(0);
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      input = Buffer.concat([input, bytes]);
      for (; input.length >= 4 && input.length >= 4 + input.readUInt32BE(); input = input.subarray(4 + input.readUInt32BE())) {
        const { type, command } = decodePulsarFrame(input.subarray(0, 4 + input.readUInt32BE()));
        seen.push({ type, ...command });
        handlers[type]?.(command, (...frame) => socket.write(encodePulsarFrame(...frame)), socket);
      }
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `pulsar://127.0.0.1:${server.address().port}`;
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { url, sockets, seen, handlers };
}

async function linkTo(t, brokerServiceUrl: string) {
  const clock = new SteppedClock();
  const store = new MemoryTree().openSession({ clock: new RealClock() });
  const credentials = { authenticationPlugin: 'org.apache.pulsar.client.impl.auth.AuthenticationToken', authenticationParameters: 'token:s3cret' };
  await createRecord(store, paths.cluster('b'), { brokerServiceUrl, ...credentials });
  const link = new BinaryLink({
    clock,
    random: new RealRandom(),
    store,
    version: '0',
    remoteTopics: { prepare: async () => {}, segmentsFor: async () => undefined },
  });
  t.teardown(() => link.close());
  const open = async (topic = parseTopicName('t')) => {
    const events = [];
    const producer = await link.openProducer(
      { cluster: 'b', topic, producerName: 'p' },
      { confirmed: (isKnown) => events.push(isKnown), writable() {}, failed: (error, isRefused) => events.push({ text: error.message, isRefused }) },
    );
    const send = async (count: number, eventsCount = count) => {
      for (let entryId = 0; entryId < count; entryId++)
        producer.send({ parts: [Buffer.from('x')], position: { ledgerId: 5, entryId }, messagesCount: 1, isChunk: false });
      await until(() => events.length >= eventsCount);
      return events;
    };
    return { producer, events, send };
  };
  return { clock, open };
}

t.test('both receipt forms; only the newer one reports a known position', async (t) => {
  const messageId = { ledgerId: -1, entryId: -1 };
  const older = await scriptedBroker(t, { SEND: (send, reply) => reply('SEND_RECEIPT', { ...send, messageId }) });
  t.same(await (await (await linkTo(t, older.url)).open()).send(2), [false, false]);
  const newer = await scriptedBroker(t, {
    CONNECT: (_, reply) => reply('CONNECTED', { serverVersion: '', featureFlags: { supportsReplDedupByLidAndEid: true } }),
    SEND: ({ producerId, sequenceId }, reply) =>
      reply('SEND_RECEIPT', { producerId, sequenceId: 5n, highestSequenceId: sequenceId, messageId: sequenceId === 0n ? messageId : undefined }),
  });
  t.same(await (await (await linkTo(t, newer.url)).open()).send(2), [true, false]);
});

t.test('a lookup follows redirects, goes through the service URL when told to, and tries the next host', async (t) => {
  const { url: dead, handlers } = await scriptedBroker(t);
  handlers.CONNECT = (_, __, socket) => socket.destroy();
  const lookUp = (fields) => ({ LOOKUP: ({ requestId }, reply) => reply('LOOKUP_RESPONSE', { requestId, ...fields }) });
  const leader = await scriptedBroker(t, lookUp({ response: 'Connect', brokerServiceUrl: 'pulsar://127.0.0.1:1', proxyThroughServiceUrl: true }));
  const service = await scriptedBroker(t, lookUp({ response: 'Redirect', brokerServiceUrl: leader.url, authoritative: true }));
  t.same(await (await (await linkTo(t, `${dead},${service.url}`)).open()).send(1), [false]);
  t.match(leader.seen.at(-1), { type: 'LOOKUP', authoritative: true });
  t.match(service.seen.slice(-3), [{ type: 'CONNECT', proxyToBrokerUrl: '127.0.0.1:1' }, { type: 'PRODUCER' }, { type: 'SEND' }]);
  Object.assign(service.handlers, lookUp({ response: 'Redirect', brokerServiceUrl: service.url }));
  await t.rejects((await linkTo(t, service.url)).open(), { message: /redirected more than 20 times/ });
});

t.test('whatever a remote sends in place of a receipt fails the producer, and confirms nothing', async (t) => {
  const broker = await scriptedBroker(t);
  const { open } = await linkTo(t, broker.url);
  for (const [respond, text, isRefused = false] of [
    [({ producerId }, reply) => reply('SEND_RECEIPT', { producerId, sequenceId: 9n }), /receipt 9:0 out of turn/],
    [(_, __, socket) => socket.write(Buffer.from('7fffffff', 'hex')), /frame of more than/],
    [(_, __, socket) => socket.write(Buffer.from('00000005000000017f', 'hex')), /invalid frame/],
    [({ producerId }, reply) => reply('CLOSE_PRODUCER', { producerId, requestId: -1n }), /closed the producer/],
    [(send, reply) => reply('SEND_ERROR', { ...send, error: 'NotAllowedError', message: 'no\ns3cret' }), /NotAllowedError: no\?\*\*\*$/, true],
  ]) {
    broker.handlers.SEND = respond;
    t.match(await (await open()).send(1), [{ text, isRefused }]);
  }
});

t.test('an error that overtakes earlier receipts is reported for its own send', async (t) => {
  const broker = await scriptedBroker(t, {
    SEND: ({ producerId, sequenceId }, reply) => {
      if (sequenceId === 0n) return;
      reply('SEND_ERROR', { producerId, sequenceId, error: 'NotAllowedError', message: '' });
      reply('SEND_RECEIPT', { producerId, sequenceId: 0n });
    },
  });
  t.match(await (await (await linkTo(t, broker.url)).open()).send(2), [false, { isRefused: true }]);
});

t.test('a topic whose partitions differ in the remote gets no producer', async (t) => {
  const broker = await scriptedBroker(t);
  const { open } = await linkTo(t, broker.url);
  await t.rejects(open(parseTopicName('t-partition-0')), { message: /is missing or not partitioned/ });
  broker.handlers.PARTITIONED_METADATA = ({ requestId }, reply) => reply('PARTITIONED_METADATA_RESPONSE', { requestId, partitions: 2 });
  for (const topic of ['t', 't-partition-2']) await t.rejects(open(parseTopicName(topic)), { message: /has 2 partitions/ });
  t.notOk(broker.seen.some(({ type }) => type === 'PRODUCER'));
});

t.test('topics share a connection until one stalls it: that one moves to another', async (t) => {
  const broker = await scriptedBroker(t, { SEND: () => {} });
  const { open, clock } = await linkTo(t, broker.url);
  const topics = [parseTopicName('stalled'), parseTopicName('healthy')];
  const stalled = await open(topics[0]);
  const healthy = await open(topics[1]);
  t.equal(stalled.producer.description, healthy.producer.description);
  await stalled.send(1, 0);
  clock.pass(30_000);
  t.match([stalled.events, healthy.events], [[{ text: /confirmed no message of \S+stalled for 30 s/ }], [{ isRefused: false }]]);
  t.not((await open(topics[0])).producer.description, (await open(topics[1])).producer.description);
});

t.test('up to 32 tenants have a connection each', async (t) => {
  const { open } = await linkTo(t, (await scriptedBroker(t)).url);
  const connections = [];
  for (let tenant = 0; tenant < 40; tenant++) connections.push((await open(parseTopicName(`tenant${tenant}/ns/t`))).producer.description);
  t.same([new Set(connections.slice(0, 32)).size, new Set(connections).size], [32, 32]);
});

t.test('silence ends a handshake and an idle connection', async (t) => {
  const broker = await scriptedBroker(t);
  const { open, clock } = await linkTo(t, broker.url);
  const { events } = await open();
  for (let tick = 0; tick < 4; tick++) clock.pass(10_000);
  t.match(events, [{ text: /silent for 30 s/ }]);
  broker.handlers.CONNECT = () => clock.pass(10_000);
  await t.rejects(open(), { message: /no handshake within 10 s/ });
});
