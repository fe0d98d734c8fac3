import { once } from 'node:events';
import { connect } from 'node:net';
import { parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { fastClock, frontEndUnderTest, rest, TestClient, upgradeHeaders } from '../shared/testing/front-end-under-test.ts';

const topic = 'persistent/public/default/t';
const exclusiveSessions = { consumer: `consumer/${topic}/s`, producer: `producer/${topic}?producerName=p` };

/** Delays the calls of an asynchronous method until `release`. */
function holdCalls(target, method) {
  const original = target[method].bind(target);
  const held = { count: 0, settledCount: 0, release: () => {} };
  const released = new Promise((resolve) => {
    held.release = resolve;
  });
  target[method] = async (...values) => {
    held.count++;
    await released;
    return Promise.resolve(original(...values)).finally(() => held.settledCount++);
  };
  return held;
}

function startHandshake(base, path) {
  const [host, port] = base.split(':');
  const headers = Object.entries(upgradeHeaders).map(([name, value]) => `${name}: ${value}\r\n`);
  const socket = connect({ host, port: Number(port) }).on('error', () => {});
  socket.write(`GET /ws/v2/${path} HTTP/1.1\r\nHost: localhost\r\n${headers.join('')}\r\n`);
  return socket;
}

/** A round trip on a new connection: the broker has read what was sent before it. */
const roundTrip = (base) => rest(base, 'GET', '/admin/v2/clusters');

/** Opens a session while the owner's calls are held, and releases them once the handshake has arrived. */
async function retry(owner, path, held) {
  const arrivals = holdCalls(owner.broker.gate, 'identify');
  arrivals.release();
  const opening = TestClient.open(owner.base, path);
  await until(() => arrivals.count > 0, 'the retry arrives');
  await roundTrip(owner.base);
  held.release();
  return opening;
}

for (const [kind, path] of Object.entries(exclusiveSessions)) {
  t.test(`a ${kind} leaves while the topic loads, and returns later → no session remains from the first attempt`, async (t) => {
    const owner = await frontEndUnderTest(t);
    const held = holdCalls(owner.broker.topics, 'load');
    const first = startHandshake(owner.base, path);
    await until(() => held.count > 0, 'the topic loads');
    await once(first.destroy(), 'close');
    await roundTrip(owner.base);
    held.release();
    await until(() => held.settledCount > 0, 'the topic is loaded');
    await roundTrip(owner.base);
    await TestClient.open(owner.base, path);
    t.equal(owner.frontEnd.sessionsCount, 1);
  });

  for (const how of ['destroy', 'resetAndDestroy']) {
    for (const partitionsCount of [0, 2]) {
      t.test(`a ${kind} leaves by ${how} while a topic with ${partitionsCount} partitions loads → its retry is admitted`, async (t) => {
        const owner = await frontEndUnderTest(t);
        if (partitionsCount > 0) await rest(owner.base, 'PUT', `/admin/v2/${topic}/partitions`, String(partitionsCount));
        // With a loaded topic and an existing subscription, the earlier handshake attaches first.
        const earlier = await TestClient.open(owner.base, path);
        earlier.socket.close();
        await until(() => owner.frontEnd.sessionsCount === 0, 'the session ends');
        const held = holdCalls(owner.broker.topics, 'load');
        const first = startHandshake(owner.base, path);
        await until(() => held.count > 0, 'the topic loads');
        await once(first[how](), 'close');
        await roundTrip(owner.base);
        await (await retry(owner, path, held)).settled();
        t.equal(owner.frontEnd.sessionsCount, 1);
        t.same(owner.errors, []);
      });
    }
  }

  t.test(`a forwarding broker gives up on a slow owner → the ${kind}'s retry is admitted`, async (t) => {
    const owner = await frontEndUnderTest(t);
    await owner.broker.topics.create(parseTopicName('t'), new Map());
    const forwarder = await frontEndUnderTest(t, { cluster: owner.cluster, clock: fastClock(2) });
    const held = holdCalls(owner.broker.topics, 'load');
    await t.rejects(TestClient.open(forwarder.base, path), { status: 503 });
    await (await retry(owner, path, held)).settled();
    t.equal(owner.frontEnd.sessionsCount, 1);
  });

  t.test(`a ${kind} leaves a forwarding broker → the owner keeps no session for it`, async (t) => {
    const owner = await frontEndUnderTest(t);
    await owner.broker.topics.create(parseTopicName('t'), new Map());
    const forwarder = await frontEndUnderTest(t, { cluster: owner.cluster });
    const held = holdCalls(owner.broker.topics, 'load');
    const first = startHandshake(forwarder.base, path);
    await until(() => held.count > 0, 'the topic loads');
    await once(first.destroy(), 'close');
    for (const { base } of [forwarder, owner]) await roundTrip(base);
    await (await retry(owner, path, held)).settled();
    t.equal(owner.frontEnd.sessionsCount, 1);
  });
}

t.test('a consumer leaves while its subscription is created → its retry is admitted, and other subscriptions do not wait', async (t) => {
  const owner = await frontEndUnderTest(t);
  const loaded = await owner.broker.topics.load(parseTopicName('t'), { create: true });
  const { subscribe } = loaded;
  const held = holdCalls(loaded, 'subscribe');
  const first = startHandshake(owner.base, exclusiveSessions.consumer);
  await until(() => held.count > 0, 'the subscription is created');
  await once(first.destroy(), 'close');
  const delayed = loaded.subscribe;
  loaded.subscribe = (options, session) => (options.subscription === 's' ? delayed : subscribe).call(loaded, options, session);
  await TestClient.open(owner.base, `consumer/${topic}/other`);
  await (await retry(owner, exclusiveSessions.consumer, held)).settled();
  t.equal(owner.frontEnd.sessionsCount, 2);
});

/** Abandons a handshake that stays in the topic until the test ends. */
async function abandonStuck(t, owner, path) {
  const loaded = await owner.broker.topics.load(parseTopicName('t'), { create: true });
  const method = path.startsWith('reader') ? 'openReader' : 'subscribe';
  const original = loaded[method];
  const held = holdCalls(loaded, method);
  const first = startHandshake(owner.base, path);
  await until(() => held.count > 0, 'the first attempt attaches');
  loaded[method] = original;
  t.teardown(held.release);
  await once(first.destroy(), 'close');
  await roundTrip(owner.base);
}

t.test('an abandoned handshake never finishes attaching → the retry proceeds after a limit', async (t) => {
  const owner = await frontEndUnderTest(t, { clock: fastClock(30) });
  await abandonStuck(t, owner, exclusiveSessions.consumer);
  await TestClient.open(owner.base, exclusiveSessions.consumer);
  t.equal(owner.frontEnd.sessionsCount, 1);
});

t.test('a reader leaves while it attaches → other readers do not wait', async (t) => {
  const owner = await frontEndUnderTest(t);
  await abandonStuck(t, owner, `reader/${topic}`);
  const opening = TestClient.open(owner.base, `reader/${topic}`);
  // A reader that waited would need 30 s.
  await until(() => owner.frontEnd.sessionsCount > 0, 'the other reader attaches', 25_000);
  await opening;
  t.equal(owner.frontEnd.sessionsCount, 1);
});

t.test('the broker shuts down while a handshake is stuck → the connection is closed, and no consumer remains', async (t) => {
  const owner = await frontEndUnderTest(t);
  const loaded = await owner.broker.topics.load(parseTopicName('t'), { create: true });
  const held = holdCalls(loaded, 'subscribe');
  const socket = startHandshake(owner.base, exclusiveSessions.consumer).resume();
  await until(() => held.count > 0, 'the handshake attaches');
  let isClosed = false;
  void owner.frontEnd.close().then(() => {
    isClosed = true;
  });
  await until(() => isClosed && socket.destroyed, 'the front end and the connection are closed', 25_000).finally(held.release);
  await until(() => held.settledCount > 0, 'the subscription is created');
  await until(() => loaded.subscriptions.get('s').consumers.length === 0, 'the late consumer is detached');
  t.same(owner.errors, []);
});

t.test('a handshake finishes within the grace period of a shutdown → it is refused with 503', async (t) => {
  const owner = await frontEndUnderTest(t);
  const held = holdCalls(await owner.broker.topics.load(parseTopicName('t'), { create: true }), 'subscribe');
  const opening = TestClient.open(owner.base, exclusiveSessions.consumer);
  await until(() => held.count > 0, 'the handshake attaches');
  const closing = owner.frontEnd.close();
  held.release();
  await t.rejects(opening, { status: 503 });
  await closing;
});

t.test('a client stops sending during its handshake → it gets the reason instead of a session', async (t) => {
  const owner = await frontEndUnderTest(t);
  const held = holdCalls(owner.broker.topics, 'load');
  const first = startHandshake(owner.base, exclusiveSessions.consumer);
  await until(() => held.count > 0, 'the topic loads');
  first.end();
  await roundTrip(owner.base);
  held.release();
  t.match(String(await once(first, 'data')), /^HTTP\/1\.1 400 .*closed the connection/s);
  t.equal(owner.frontEnd.sessionsCount, 0);
});
