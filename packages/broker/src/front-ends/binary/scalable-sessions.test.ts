// Level: integration

import { paths } from '@daybook/metadata';
import { encodeMessage, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { twoBrokers } from '../http/testing/two-brokers.ts';
import { tokenOf } from '../shared/testing/tokens.ts';
import { RawClient } from './testing/raw-client.ts';

const topic = 'topic://acme/shop/t';
const route = 'scalable/acme/shop/t';
const root = 'segment://acme/shop/t/0000-ffff-0';
const lower = 'segment://acme/shop/t/0000-7fff-1';
const ids = ({ segments = [] }) => segments.map(({ segmentId }) => segmentId);
const entry = (more = {}) =>
  encodeMessage({
    metadata: {
      producerName: 'p',
      sequenceId: 0n,
      publishTimeMs: 1,
      properties: [],
      replicateTo: [],
      encryptionKeys: [],
      compactedBatchIndexes: [],
      ...more,
    },
    payload: Buffer.from('x'),
  });

async function shop(t, config = {}) {
  const brokers = await twoBrokers(t, config);
  const connect = async (broker, role = 'admin') => {
    const client = new RawClient(`pulsar://127.0.0.1:${broker.frontEnd.binary.server.address().port}`);
    t.teardown(() => client.socket.destroy());
    await client.connect({ authMethodName: 'token', authData: Buffer.from(await tokenOf(role)) });
    const defaults = { requestId: 1n, sessionId: 1n, watchId: 1n, producerId: 1n, consumerId: 1n, subscription: 's', subType: 'Shared', topic };
    const ask = async (type, command = {}, payload = undefined) => (await client.ask(type, { ...defaults, ...command }, payload)).command;
    const join = (consumerName, more = {}) => ask('SCALABLE_TOPIC_SUBSCRIBE', { consumerName, consumerType: 'STREAM', ...more });
    return { client, ask, join, next: async () => (await client.next()).command };
  };
  await brokers.call('PUT', route);
  return { ...brokers, connect };
}

t.test('layouts: invented ones, automatic creation, and refusals', async (t) => {
  const { other, connect, call } = await shop(t);
  const layout = async (name, more = {}, role = 'admin') => (await connect(other, role)).ask('SCALABLE_TOPIC_LOOKUP', { topic: name, ...more });
  t.match(await layout('acme/shop/orders'), {
    resolvedTopicName: 'topic://acme/shop/orders',
    dag: { epoch: 0, segments: [{ segmentId: 0, state: 'ACTIVE', legacyTopicName: 'persistent://acme/shop/orders' }] },
  });
  await call('PUT', 'persistent/acme/shop/parts/partitions', 2);
  const session = await connect(other);
  t.same(ids((await session.ask('SCALABLE_TOPIC_LOOKUP', { topic: 'acme/shop/parts' })).dag), [0, 1]);
  await call('POST', 'persistent/acme/shop/parts/partitions', 3);
  t.same(ids((await session.next()).dag), [0, 1, 2]);
  t.match(await layout('topic://acme/shop/new', { createIfMissing: false }), { error: 'TopicNotFound' });
  t.match(await layout('topic://acme/shop/new'), { dag: { segments: [{ hashEnd: 65_535, entryBucketSplits: [16_384, 32_768, 49_152] }] } });
  for (const name of ['topic://acme/shop/orders', 'acme/shop/parts-partition-0', 'non-persistent://acme/shop/x', root])
    t.match(await layout(name), { error: 'NotAllowedError' }, name);
  t.match(await layout(topic, {}, 'stranger'), { error: 'AuthorizationError' });
  await call('POST', 'namespaces/acme/shop/autoTopicCreation', { allowAutoTopicCreation: false });
  t.match(await layout('topic://acme/shop/newer'), { error: 'TopicNotFound', message: /automatic topic creation is disabled/ });
});

t.test('no client gets around the layout', async (t) => {
  const { owner, connect, call } = await shop(t);
  const { ask } = await connect(owner);
  for (const name of [topic, 'acme/shop/t', 'acme/shop/t-partition-0', 'acme/shop/t-partition-7'])
    for (const type of ['PARTITIONED_METADATA', 'PRODUCER', 'SUBSCRIBE'])
      t.match(await ask(type, { topic: name }), { error: 'NotAllowedError', message: /v5 client/ }, `${type} ${name}`);
  for (const name of ['segment://acme/shop/t/0000-7fff-0', lower, 'segment://acme/shop/none/0000-ffff-0'])
    for (const type of ['PRODUCER', 'SUBSCRIBE']) t.match(await ask(type, { topic: name }), { error: 'TopicNotFound' }, `${type} ${name}`);
  t.same((await ask('GET_TOPICS_OF_NAMESPACE', { namespace: 'acme/shop' })).topics, ['persistent://acme/shop/orders']);
  t.same((await call('GET', 'namespaces/acme/shop/topics')).json, ['persistent://acme/shop/orders']);
  t.equal((await call('GET', 'persistent/acme/shop/t/partitions?checkAllowAutoCreation=true')).status, 405);
});

t.test('sealing: the layout waits until the producer has handled its receipts, and later sends get SEND_ERROR', async (t) => {
  const { owner, other, connect, call } = await shop(t);
  const producer = await connect(owner);
  const session = await connect(other);
  const late = await connect(owner);
  await session.ask('SCALABLE_TOPIC_LOOKUP');
  await producer.ask('PRODUCER', { topic: root });
  t.match(await producer.ask('SEND', { sequenceId: 0n }, entry()), { messageId: { entryId: 0 } });
  const split = call('POST', `${route}/split/0`);
  t.equal((await producer.client.next()).type, 'PING');
  t.same(session.client.frames, []);
  const refused = producer.ask('SEND', { sequenceId: 1n }, entry());
  producer.client.send('PONG', {});
  t.match(await refused, { error: 'TopicTerminatedError', sequenceId: 1n });
  t.match((await session.next()).dag, { epoch: 1, segments: [{ state: 'SEALED', childIds: [1, 2] }, { state: 'ACTIVE' }, { state: 'ACTIVE' }] });
  await split;
  t.match(await late.ask('PRODUCER', { topic: root }), { error: 'TopicTerminatedError' });

  await late.ask('SUBSCRIBE', { topic: root, initialPosition: 'Latest' });
  await producer.ask('PRODUCER', { topic: lower, producerId: 2n });
  await producer.ask('SEND', { producerId: 2n, sequenceId: 0n }, entry());
  const child = await connect(owner);
  await child.ask('SUBSCRIBE', { topic: lower, initialPosition: 'Latest' });
  t.match(await child.ask('FLOW', { messagePermits: 1 }), { messageId: { entryId: 0, partition: -1 } }, 'a late attach at latest misses nothing');
});

t.test('sealing: producers learn of it only once the new layout is stored', async (t) => {
  const { owner, other, connect, call } = await shop(t);
  const producer = await connect(owner);
  const late = await connect(owner);
  // The controller would repair the layout.
  for (const { broker } of [owner, other]) t.capture(broker.scalableTopics.autoScaler, 'evaluate');
  await producer.ask('PRODUCER', { topic: root });
  // The layout still lists the segment as active, as when a broker dies during a split.
  await owner.broker.scalableTopics.call(parseTopicName(root), 'seal', {});
  t.equal((await producer.client.next()).type, 'PING');
  for (const sequenceId of [0n, 1n]) producer.client.send('SEND', { producerId: 1n, sequenceId }, entry());
  late.client.send('PRODUCER', { requestId: 1n, producerId: 1n, topic: root });
  for (const { ask } of [producer, late]) t.match(await ask('PRODUCER', { topic: 'acme/shop/orders', producerId: 2n }), { producerReady: true });
  await call('POST', `${route}/split/0`);
  for (const sequenceId of [0n, 1n]) {
    await until(() => producer.client.frames.some(({ command }) => command.sequenceId === sequenceId));
    t.match(producer.client.frames.filter(({ type }) => type === 'SEND_ERROR')[sequenceId].command, { error: 'TopicTerminatedError', sequenceId });
  }
  t.match(await late.next(), { error: 'TopicTerminatedError' });
  t.same((await call('GET', `${route}/stats`)).json.producers, [], 'the client does not close a producer after that error');
  producer.client.frames.length = 0;
  t.match(await producer.ask('SEND', { sequenceId: 2n }, entry()), { error: 'TopicTerminatedError', sequenceId: 2n });
  t.equal((await call('DELETE', route)).status, 204);
});

t.test('stream consumers on two brokers: children follow the drained parent, and a name outlasts its connection', async (t) => {
  const { owner, other, connect, call } = await shop(t, { scalableTopicAutoScaleEnabled: false });
  const a = await connect(other);
  const b = await connect(owner);
  const data = await connect(owner);
  t.match(await a.join('a'), { assignment: { segments: [{ segmentTopic: root, bucketRanges: undefined }] } });
  t.match(await b.join('a'), { error: 'ConsumerBusy' });
  t.match(await b.join('b', { consumerType: 'CHECKPOINT' }), { error: 'ConsumerBusy' });
  await data.ask('SUBSCRIBE', { topic: root });
  await data.ask('PRODUCER', { topic: root });
  const { messageId } = await data.ask('SEND', { sequenceId: 0n }, entry());
  await data.ask('CLOSE_PRODUCER');
  await call('POST', `${route}/split/0`);
  t.equal((await b.join('b')).assignment.segments[0].bucketRanges.length, 4);
  t.same(ids((await a.next()).assignment), [0]);
  data.client.send('ACK', { consumerId: 1n, ackType: 'Individual', messageId: [messageId] });
  t.same([ids((await a.next()).assignment), ids((await b.next()).assignment)], [[1], [2]]);
  b.client.socket.destroy();
  const again = await connect(other);
  t.same(ids((await again.join('b')).assignment), [2]);
  t.same(a.client.frames, []);
  await again.ask('SCALABLE_TOPIC_UNSUBSCRIBE');
  t.same(ids((await a.next()).assignment), [1, 2]);
  await call('DELETE', `${route}?force=true`);
  t.equal(await owner.store.get(paths.consumerGroups(parseTopicName(topic))), undefined);
});

t.test('a stream consumer whose last acknowledgement was lost → it is told to reopen the sealed segment, and reaches the children', async (t) => {
  const { owner, other, connect, call } = await shop(t, { scalableTopicAutoScaleEnabled: false });
  const member = await connect(other);
  const data = await connect(owner);
  await member.join('a');
  await call('PUT', `${route}/subscriptions/s`);
  await data.ask('PRODUCER', { topic: root });
  const { messageId } = await data.ask('SEND', { sequenceId: 0n }, entry());
  await data.ask('CLOSE_PRODUCER');
  await call('POST', `${route}/split/0`);
  const isStalled = async () => (await other.broker.scalableTopics.call(parseTopicName(root), 'inspect', {})).subscriptions[0].isStalled;
  await data.ask('SUBSCRIBE', { topic: root, subType: 'Exclusive' });
  t.equal(await isStalled(), false, 'the consumer has more to read');
  data.client.send('FLOW', { consumerId: 1n, messagePermits: 10 });
  t.same(ids((await member.next()).assignment), []);
  data.client.send('CLOSE_CONSUMER', { requestId: 2n, consumerId: 1n });
  t.same(ids((await member.next()).assignment), [0]);
  const again = await connect(owner);
  await again.ask('SUBSCRIBE', { topic: root, subType: 'Exclusive' });
  t.match(await again.ask('FLOW', { messagePermits: 10 }), { messageId: { entryId: messageId.entryId } });
  again.client.send('ACK', { consumerId: 1n, ackType: 'Cumulative', messageId: [messageId] });
  t.same(ids((await member.next()).assignment), [1, 2]);
});

t.test('a segment reports pending acknowledgements until their transaction ends, also after a reload', async (t) => {
  const { owner, other, connect, call } = await shop(t, { scalableTopicAutoScaleEnabled: false });
  const data = await connect(owner);
  await call('PUT', `${route}/subscriptions/s`);
  await data.ask('PRODUCER', { topic: root });
  const { messageId } = await data.ask('SEND', { sequenceId: 0n }, entry());
  await data.ask('CLOSE_PRODUCER');
  await call('POST', `${route}/split/0`);
  const progress = async () => (await other.broker.scalableTopics.call(parseTopicName(root), 'inspect', {})).subscriptions[0];
  await data.ask('SUBSCRIBE', { topic: root, subType: 'Exclusive' });
  await data.ask('PARTITIONED_METADATA', { topic: 'persistent://pulsar/system/transaction_coordinator_assign' });
  const { txnidMostBits, txnidLeastBits } = await data.ask('NEW_TXN');
  t.match(await progress(), { backlog: 1, hasPendingAcks: false });
  await data.ask('ACK', { ackType: 'Cumulative', messageId: [messageId], txnidMostBits, txnidLeastBits });
  t.match(await progress(), { backlog: 1, hasPendingAcks: true });
  await data.ask('CLOSE_CONSUMER');
  await owner.broker.topics.unload(parseTopicName(root));
  t.match(await progress(), { backlog: 1, hasPendingAcks: true });
  await data.ask('END_TXN', { txnAction: 'ABORT', txnidMostBits, txnidLeastBits });
  await until(async () => !(await progress()).hasPendingAcks, 'the abort is applied');
  t.match(await progress(), { backlog: 1 });
});

async function moveController(from, to) {
  await from.broker.directory.bundlePlaces.set('acme/shop/0x00000000_0xffffffff', { brokerId: to.broker.brokerId });
  await from.broker.topics.handover.unload('acme/shop', undefined);
}

t.test('a controller moves → its members keep their connections and segments, and follow the next one', async (t) => {
  const { owner, other, connect, call } = await shop(t, { scalableTopicAutoScaleEnabled: false, scalableTopicConsumerSessionGracePeriodSeconds: 4 });
  await call('POST', `${route}/split/0`);
  const a = await connect(owner);
  const b = await connect(other);
  await a.join('a', { consumerType: 'CHECKPOINT' });
  await b.join('b', { consumerType: 'CHECKPOINT' });
  await a.next();
  await moveController(owner, other);
  t.same([ids((await a.next()).assignment), ids((await b.next()).assignment)], [[0, 2], [1]]);
  b.client.socket.destroy();
  t.same(ids((await a.next()).assignment), [0, 1, 2], 'after the grace period of the other');
});

t.test('a member unsubscribes before it has found the next controller → it keeps no segments', async (t) => {
  const { owner, other, connect } = await shop(t);
  const member = await connect(other);
  await member.join('a');
  await moveController(owner, other);
  member.client.send('SCALABLE_TOPIC_UNSUBSCRIBE', { requestId: 2n, consumerId: 1n });
  await until(async () => (await other.store.get(paths.consumerGroups(parseTopicName(topic)))) === undefined, 'the member has left');
  t.match(await (await connect(other)).join('b'), { assignment: { segments: [{ segmentTopic: root, bucketRanges: undefined }] } });
});

t.test("a member's broker shuts down → its name is free on another broker", async (t) => {
  const { owner, other, connect } = await shop(t);
  await (await connect(other)).join('a');
  await other.frontEnd.close();
  t.match(await (await connect(owner)).join('a'), { error: undefined, assignment: { segments: [{ segmentTopic: root }] } });
});

const obstacles = {
  'its topic is deleted': ({ call }) => call('DELETE', `${route}?force=true`),
  async 'its topic is created again'({ call }) {
    await call('DELETE', `${route}?force=true`);
    await call('PUT', route);
  },
  'its name is taken': async ({ other, connect }) => (await connect(other)).join('a'),
};

for (const [obstacle, cause] of Object.entries(obstacles)) {
  t.test(`a member has lost its controller, and ${obstacle} → its connection closes`, async (t) => {
    const world = await shop(t, { scalableTopicAutoScaleEnabled: false });
    const { owner, connect, call } = world;
    await call('POST', `${route}/split/0`);
    const { groups } = owner.broker.scalableTopics;
    const callGroup = groups.call.bind(groups);
    const polls = [];
    groups.call = (name, method, body) =>
      method === 'poll' ? new Promise((resolve) => polls.push({ body, resolve })) : callGroup(name, method, body);
    const member = await connect(owner);
    await member.join('a');
    await callGroup(parseTopicName(topic), 'leave', { ...polls[0].body, isFinal: true });
    await cause(world);
    polls[0].resolve({ is: 'lost' });
    await until(() => member.client.socket.destroyed, 'the connection is closed');
    t.same(member.client.frames, []);
  });
}

t.test('watches of a namespace and of the coordinators; a revocation ends every session', async (t) => {
  const { other, connect, call } = await shop(t);
  await call('POST', 'namespaces/acme/shop/permissions/reader', ['consume']);
  const watch = await connect(other, 'reader');
  const layout = await connect(other, 'reader');
  const member = await connect(other, 'reader');
  const filter = { namespace: 'acme/shop', propertyFilters: [{ key: 'team', value: 'red' }] };
  t.match(await (await connect(other, 'stranger')).ask('WATCH_SCALABLE_TOPICS', filter), { error: 'AuthorizationError' });
  t.same((await watch.ask('WATCH_SCALABLE_TOPICS', filter)).snapshot.topics, undefined);
  await call('PUT', 'scalable/acme/shop/red', { team: 'red' });
  t.same((await watch.next()).diff.added, ['topic://acme/shop/red']);
  await call('DELETE', 'scalable/acme/shop/red');
  t.same((await watch.next()).diff.removed, ['topic://acme/shop/red']);
  t.match(await watch.ask('WATCH_TC_ASSIGNMENTS'), { snapshot: { parallelism: 1, assignments: [{ tcId: 0, brokerServiceUrl: /^pulsar:/ }] } });
  for (let id = 2n; id <= 10n; id++) await watch.ask('WATCH_TC_ASSIGNMENTS', { watchId: id });
  t.match(await watch.ask('WATCH_TC_ASSIGNMENTS', { watchId: 11n }), { watchId: 11n, error: 'NotAllowedError' });
  await layout.ask('SCALABLE_TOPIC_LOOKUP');
  await member.join('a');
  await call('DELETE', 'namespaces/acme/shop/permissions/reader');
  t.match([await watch.next(), await layout.next()], [{ error: 'AuthorizationError' }, { error: 'AuthorizationError' }]);
  t.same(ids((await member.next()).assignment), []);
  await until(async () => (await other.store.get(paths.consumerGroups(parseTopicName(topic)))) === undefined, 'the member has left');
});

t.test('a bucket moves to a new consumer only after its entries are acknowledged', async (t) => {
  const { owner, connect } = await shop(t);
  const producer = await connect(owner);
  const a = await connect(owner);
  const b = await connect(owner);
  const subscribe = ({ ask }, middle, end = 65_535) => {
    const hashRanges = [
      { start: 0, end: middle },
      { start: middle + 1, end },
    ];
    return ask('SUBSCRIBE', {
      topic: root,
      subType: 'Key_Shared',
      keySharedMeta: { keySharedMode: 'STICKY', hashRanges, entryBucketDispatch: true },
    });
  };
  await producer.ask('PRODUCER', { topic: root });
  const send = (more) => producer.ask('SEND', { sequenceId: 0n }, entry(more));
  await subscribe(a, 32_767);
  await send({ entryHashMin: 40_000, partitionKey: 'a' });
  const { messageId } = await a.ask('FLOW', { messagePermits: 10 });
  t.match([await subscribe(b, 100), await subscribe(b, 32_767, 60_000)], [{ error: 'ConsumerAssignError' }, { error: 'ConsumerAssignError' }]);
  await subscribe(b, 32_767);
  b.client.send('FLOW', { consumerId: 1n, messagePermits: 10 });
  await send({ partitionKey: 'key-0' });
  await send({});
  t.equal((await a.next()).messageId.entryId, 2);
  t.equal((await b.client.ask('PING', {})).type, 'PONG');
  a.client.send('ACK', { consumerId: 1n, ackType: 'Individual', messageId: [messageId] });
  t.equal((await b.next()).messageId.entryId, 1);
});

t.test('migration: refused for classic clients and replicated topics, and the old partitions stay readable', async (t) => {
  const { owner, connect, call } = await shop(t);
  const migrate = async (local, query = '') => (await call('POST', `scalable/acme/shop/${local}/migrate${query}`)).status;
  for (const local of ['old', 'geo']) await call('PUT', `persistent/acme/shop/${local}/partitions`, 2);
  await call('PUT', 'clusters/far', { serviceUrl: `http://${owner.base}`, brokerServiceUrl: owner.frontEnd.binary.urls.brokerServiceUrl });
  await call('POST', 'tenants/acme', { adminRoles: ['admin'], allowedClusters: ['standalone', 'far'] });
  await owner.broker.partitionedTopics.setPolicy(parseTopicName('acme/shop/geo'), 'replication_clusters', ['standalone', 'far']);
  const classic = await connect(owner);
  const session = await connect(owner);
  const partition = { topic: 'persistent://acme/shop/old-partition-1' };
  await classic.ask('PRODUCER', partition);
  await session.ask('SCALABLE_TOPIC_LOOKUP', { topic: 'acme/shop/old' });
  t.same(
    [await migrate('none'), await migrate('orders'), await migrate('t'), await migrate('geo', '?force=true'), await migrate('old')],
    [404, 412, 409, 405, 409],
  );
  t.equal(await migrate('old', '?force=true'), 204);
  let { dag } = await session.next();
  while (dag.epoch === 0) ({ dag } = await session.next());
  t.match(dag.segments, [{ state: 'SEALED' }, { legacyTopicName: partition.topic }, { parentIds: [0, 1] }, { hashStart: 32_768 }]);
  t.match(await classic.ask('PRODUCER', { ...partition, producerId: 2n }), { error: 'NotAllowedError' });
  const metadata = [{ key: '__pulsar.v5.managed', value: 'true' }];
  t.match(await classic.ask('PRODUCER', { ...partition, producerId: 2n, metadata }), { error: 'TopicTerminatedError' });
  t.equal((await classic.ask('SUBSCRIBE', partition)).error, undefined);
});

t.test('a stream consumer may repeat its own cumulative acknowledgement in a transaction, and its successor may not', async (t) => {
  const { owner, connect } = await shop(t);
  const { ask } = await connect(owner);
  await ask('SUBSCRIBE', { topic: root, subType: 'Exclusive' });
  await ask('PRODUCER', { topic: root });
  const { messageId } = await ask('SEND', { sequenceId: 0n }, entry());
  await ask('FLOW', { messagePermits: 1 });
  await ask('TC_CLIENT_CONNECT_REQUEST');
  const acknowledge = async () => {
    const id = await ask('NEW_TXN');
    const { error, message } = await ask('ACK', { ...id, ackType: 'Cumulative', messageId: [messageId] });
    await ask('END_TXN', { ...id, txnAction: 'COMMIT' });
    return error && `${error}: ${message}`;
  };
  t.same([await acknowledge(), await acknowledge()], [undefined, undefined]);
  await ask('CLOSE_CONSUMER');
  await ask('SUBSCRIBE', { topic: root, subType: 'Exclusive' });
  t.match(await acknowledge(), /^TransactionConflict/);
});
