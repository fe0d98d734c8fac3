// Level: integration

import { setTimeout as sleep } from 'node:timers/promises';
import { decodeMessage, encodeMessage, encodePulsarFrame, MessageEncoder } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import t from 'tap';
import { fastClock, frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { RawClient } from './testing/raw-client.ts';

t.setTimeout(120_000);
const requestId = 2n ** 62n + 1n;
const producer = { topic: 't', producerId: 1n, requestId };
const consumer = { topic: 't', subscription: 's', subType: 'Exclusive', consumerId: 1n, requestId, initialPosition: 'Earliest' } as const;
const entryOf = (sequenceId, bytes = 1) =>
  Buffer.from(new MessageEncoder('p').encode({ sequenceId, publishTimeMs: 1, payload: Buffer.alloc(bytes) }));

async function started(t, options = {}) {
  const under = await frontEndUnderTest(t, { binary: { port: 0 }, ...options });
  const url = under.frontEnd.binary.urls.brokerServiceUrl as string;
  const open = async (command = {}) => {
    const client = new RawClient(url);
    t.teardown(() => client.socket.destroy());
    if ((await client.connect(command)).type !== 'CONNECTED') throw new Error('refused');
    return client;
  };
  return { ...under, url, open };
}

t.test('sends, some of them invalid, in arbitrary pieces → responses in order, and stored bytes unchanged', async (t) => {
  const { open, errors } = await started(t);
  const client = await open();
  t.match(await client.ask('PRODUCER', producer), { type: 'PRODUCER_SUCCESS', command: { requestId, lastSequenceId: -1n } });
  const { metadata, payload } = decodeMessage(entryOf(2));
  const withoutChecksum = entryOf(4).subarray(6);
  const entries = [
    entryOf(0, 200_000),
    entryOf(1).fill(9, 2, 6),
    encodeMessage({ metadata: { ...metadata, messagesInBatch: -1 }, payload }),
    Buffer.of(1),
    withoutChecksum,
  ];
  const bytes = Buffer.concat(entries.map((entry, index) => encodePulsarFrame('SEND', { producerId: 1n, sequenceId: BigInt(index) }, entry)));
  for (let at = 0, size = 1; at < bytes.length; at += size, size *= 3) await sleep(1, client.socket.write(bytes.subarray(at, at + size)));
  for (const [index, error] of [undefined, 'ChecksumError', 'NotAllowedError', 'NotAllowedError', undefined].entries()) {
    t.has((await client.next()).command, { sequenceId: BigInt(index), error });
  }
  await client.ask('SUBSCRIBE', consumer);
  t.ok((await client.ask('FLOW', { consumerId: 1n, messagePermits: 2 })).payload.equals(entries[0]));
  t.same((await client.next()).payload, withoutChecksum);
  t.same(errors, []);
});

t.test('protocol violations → close that connection only', async (t) => {
  const { open, url, errors } = await started(t);
  const bystander = await open();
  const violations = [Buffer.from('GET / HTTP/1.1\r\n\r\n'), Buffer.alloc(4), encodePulsarFrame('SUCCESS', { requestId })];
  for (const bytes of violations) {
    for (const client of [await open(), new RawClient(url)]) {
      client.socket.write(bytes);
      await client.closed;
    }
  }
  t.match(await bystander.ask('END_TXN_ON_PARTITION', { requestId }), { command: { error: 'NotAllowedError' } });
  t.match(await bystander.ask('LOOKUP', { topic: 'a/b', requestId }), { command: { response: 'Failed', error: 'InvalidTopicName' } });
  t.match(await bystander.ask('GET_TOPICS_OF_NAMESPACE', { namespace: '..', requestId }), { command: { error: 'NotAllowedError' } });
  t.same(errors, []);
});

t.test('a consumer that never reads → bounded memory, and it gets everything once it does', async (t) => {
  const { open, broker } = await started(t);
  const sender = await open();
  const stuck = await open();
  await stuck.ask('SUBSCRIBE', consumer);
  stuck.send('FLOW', { consumerId: 1n, messagePermits: 1_000_000 });
  stuck.socket.pause();
  await sender.ask('PRODUCER', producer);
  for (let i = 0; i < 200; i++) await sender.ask('SEND', { producerId: 1n, sequenceId: BigInt(i) }, entryOf(i, 200_000));
  t.ok(broker.memory.delivering.taken < 8_000_000);
  stuck.socket.resume();
  for (let i = 0; i < 199; i++) await stuck.next();
  t.equal(decodeMessage((await stuck.next()).payload).metadata.sequenceId, 199n);
});

t.test('many subscriptions read entries far above the average size → memory stays within the limit, and all receive them', async (t) => {
  const { open, broker } = await started(t, { config: { inFlightMaxSizeMB: 64 } });
  const sender = await open();
  const receivers = await Promise.all(Array.from({ length: 24 }, () => open()));
  for (const [i, receiver] of receivers.entries()) await receiver.ask('SUBSCRIBE', { ...consumer, subscription: `s${i}` });
  await sender.ask('PRODUCER', producer);
  const entries = Array.from({ length: 400 }, (_, i) => entryOf(i, i < 2 ? 3_000_000 : 1));
  for (const [i, entry] of entries.entries()) await sender.ask('SEND', { producerId: 1n, sequenceId: BigInt(i) }, entry);
  const { delivering } = broker.memory;
  const charge = delivering.charge.bind(delivering);
  let peakBytes = 0;
  delivering.charge = (...args) => {
    charge(...args);
    peakBytes = Math.max(peakBytes, delivering.taken);
  };
  for (const receiver of receivers) receiver.send('FLOW', { consumerId: 1n, messagePermits: 3 });
  for (const receiver of receivers) for (const entry of entries.slice(0, 3)) t.ok((await receiver.next()).payload.equals(entry));
  t.ok(peakBytes > 3_000_000 && peakBytes <= delivering.bytesMax, `peak of ${peakBytes} bytes`);
});

t.test('a silent client → is pinged, then disconnected', async (t) => {
  const { open } = await started(t, { clock: fastClock(20) });
  const silent = await open();
  await silent.closed;
  t.match(silent.frames, [{ type: 'PING' }]);
});

t.test('a silent client → loses its exclusive place to a newcomer', async (t) => {
  const { open } = await started(t);
  const silent = await open();
  const newcomer = await open();
  await silent.ask('SUBSCRIBE', consumer);
  t.match(await newcomer.ask('SUBSCRIBE', consumer), { type: 'SUCCESS' });
  await silent.closed;
});

t.test('an unload → closes the producer, drops its late sends and keeps the connection', async (t) => {
  const { open, base } = await started(t);
  const client = await open();
  await client.ask('PRODUCER', producer);
  await rest(base, 'PUT', '/admin/v2/persistent/public/default/t/unload');
  t.match(await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(0)), { type: 'CLOSE_PRODUCER', command: { requestId: -1n } });
  t.match(await client.ask('PRODUCER', producer), { type: 'PRODUCER_SUCCESS' });
});

t.test('lookups → any broker relays to the owner and to nothing else; listeners are named directly', async (t) => {
  const first = await started(t);
  const second = await started(t, { cluster: first.cluster });
  for (const { open } of [first, second]) {
    const { command } = await (await open()).ask('LOOKUP', { topic: 't', requestId });
    t.equal(command.proxyThroughServiceUrl, true);
    const client = await open({ proxyToBrokerUrl: new URL(command.brokerServiceUrl).host });
    t.match(await client.ask('PRODUCER', producer), { type: 'PRODUCER_SUCCESS' });
    t.match((await rest(first.base, 'GET', '/admin/v2/persistent/public/default/t/stats')).text, `:${client.socket.localPort}"`);
  }
  await t.rejects(first.open({ proxyToBrokerUrl: second.base }), /refused/);
  const listening = await started(t, { binary: { port: 0, advertisedListeners: ['in:pulsar://a:1', 'out:pulsar://b:2', 'out:pulsar+ssl://b:3'] } });
  const { command } = await (await listening.open()).ask('LOOKUP', { topic: 't', requestId, advertisedListenerName: 'out' });
  t.has(command, { brokerServiceUrl: 'pulsar://b:2', brokerServiceUrlTls: 'pulsar+ssl://b:3', proxyThroughServiceUrl: false });
  t.match((await rest(listening.base, 'GET', '/lookup/v2/topic/persistent/public/default/t')).json, { brokerUrl: 'pulsar://a:1' });
});

t.test('a client half-closes after a burst → every send is stored, also through a relay', async (t) => {
  const first = await started(t);
  const second = await started(t, { cluster: first.cluster });
  const count = 5000;
  const sends = Array.from({ length: count }, (_, i) => encodePulsarFrame('SEND', { producerId: 1n, sequenceId: BigInt(i) }, entryOf(i, 500)));
  const { command } = await (await first.open()).ask('LOOKUP', { topic: 't', requestId });
  const toOwner = { proxyToBrokerUrl: new URL(command.brokerServiceUrl).host };
  const reader = await first.open(toOwner);
  await reader.ask('SUBSCRIBE', consumer);
  reader.send('FLOW', { consumerId: 1n, messagePermits: 2 * count });
  for (const { open } of [first, second]) {
    const client = await open(toOwner);
    await client.ask('PRODUCER', producer);
    client.socket.end(Buffer.concat(sends));
    for (let i = 1; i < count; i++) await reader.next();
    const last = await reader.next();
    t.equal(decodeMessage(last.payload).metadata.sequenceId, BigInt(count - 1));
    await client.closed;
  }
});

t.test('connections up to the limit (CONNECTIONS sets it) → served; one more is told why not', async (t) => {
  const connectionsMax = Number(process.env.CONNECTIONS ?? 200);
  const { url } = await started(t, { limits: { connectionsMax } });
  const types = new Set();
  await forEachOf(Array(connectionsMax).keys(), 100, async () => void types.add((await new RawClient(url).connect()).type));
  t.same([...types], ['CONNECTED']);
  t.comment(`${Math.round(process.memoryUsage().rss / 2 ** 20)} MiB with the clients`);
  t.match(await new RawClient(url).connect(), { command: { error: 'NotAllowedError', message: /brokerMaxConnections/ } });
});
