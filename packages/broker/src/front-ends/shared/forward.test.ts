import { createHash } from 'node:crypto';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { MemoryStore } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { freePort, until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { fastClock, frontEndUnderTest, raw, rest, TestClient, type UnderTest, upgradeHeaders } from './testing/front-end-under-test.ts';

const topic = parseTopicName('t');
const path = '/admin/v2/persistent/public/default/t';
const base64 = (text: string) => Buffer.from(text).toString('base64');

const statusOf = (opening: Promise<TestClient>) =>
  opening.then(
    () => 101,
    (error: { status: number }) => error.status,
  );

/** Two brokers of one cluster; the topic would be served by the second, as that has another one of its bundle; calls go to the first. */
async function pair(t: Test): Promise<{ near: UnderTest; far: UnderTest }> {
  const near = await frontEndUnderTest(t);
  const far = await frontEndUnderTest(t, { cluster: near.cluster });
  let number = 0;
  while (far.broker.topics.bundleOf(parseTopicName(`n${number}`)) !== far.broker.topics.bundleOf(topic)) number++;
  await far.broker.topics.create(parseTopicName(`n${number}`), new Map());
  return { near, far };
}

/** A broker, and another one in its cluster that somebody else plays: that one has the topic. */
async function withPeer(t: Test, peer: (socket: Socket) => void, clock?: Clock): Promise<{ near: UnderTest; peer: MemoryStore }> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => {}));
    peer(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const near = await frontEndUnderTest(t, clock && { clock });
  return { near, peer: await near.cluster.pretendOwner(`127.0.0.1:${(server.address() as AddressInfo).port}`, near.broker.topics.bundleOf(topic)) };
}

/** A process that is stopped: connections to it open, what is sent there arrives, and nothing comes back. */
const frozen = () => {};

t.test('forward: REST calls and sockets for a topic of another broker → answered by it through any broker', async (t) => {
  const { near, far } = await pair(t);
  t.equal((await rest(near.base, 'PUT', path, '{"k":"v"}')).status, 204);
  t.equal((await rest(near.base, 'PUT', `${path}/subscription/s%2F1`, '"earliest"')).status, 204);
  t.match(await rest(near.base, 'PUT', path), { status: 409, json: { reason: 'This topic already exists' } });
  t.strictSame((await rest(near.base, 'GET', `${path}/subscriptions`)).json, ['s/1']);
  const producer = await TestClient.open(near.base, 'producer/persistent/public/default/t?producerName=p');
  const consumer = await TestClient.open(near.base, 'consumer/persistent/public/default/t/s%2F1');
  producer.send({ payload: base64('far'), context: '1' });
  t.match(await producer.take(1), [{ result: 'ok', context: '1' }]);
  t.match(await consumer.take(1), [{ payload: base64('far') }]);
  t.equal(far.frontEnd.sessionsCount, 2);
  t.equal(near.frontEnd.sessionsCount, 0);
  await producer.settled();
  consumer.send({ type: 'permit' });
  t.match(await consumer.end(), { code: 4003, reason: /permitMessages/ }, 'a close passes through');
  producer.send({ payload: base64('x'.repeat(1_000_000)), context: 'big' });
  t.match(await producer.take(1), [{ result: 'ok', context: 'big' }]);
  t.equal(await statusOf(TestClient.open(near.base, 'consumer/persistent/public/default/t/s?ackTimeoutMillis=1')), 400);
  t.equal(await statusOf(TestClient.open(near.base, 'producer/persistent/public/default/t?producerName=p')), 409);
});

t.test('forward: a message is looked at → headers keep their capital letters, by which Java clients find its properties', async (t) => {
  const { near, far } = await pair(t);
  await rest(near.base, 'PUT', `${path}/subscription/s`);
  const producer = await TestClient.open(near.base, 'producer/persistent/public/default/t');
  producer.send({ payload: base64('a'), properties: { page: 'home' } });
  await producer.take(1);
  const request = `GET ${path}/subscription/s/position/1 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`;
  for (const { base } of [near, far]) t.match(await raw(base, request), /^HTTP\/1\.1 200 .*\r\nX-Pulsar-PROPERTY: \{"page":"home"\}\r\n/s);
});

t.test('forward: the owner ends → the socket ends, so that the client connects again', async (t) => {
  const { near, far } = await pair(t);
  const producer = await TestClient.open(near.base, 'producer/persistent/public/default/t');
  await far.broker.announceEnd();
  await far.frontEnd.close();
  t.match(await producer.end(), { code: 1001 });
  t.match(await rest(near.base, 'GET', `${path}/stats`), { status: 503, json: { reason: /cannot be reached/ } });
  t.equal(await statusOf(TestClient.open(near.base, 'producer/persistent/public/default/t')), 503);
});

t.test('forward: the owner refuses connections without having said that it ends → it is dead, and the topic is served here at once', async (t) => {
  const dead = `127.0.0.1:${await freePort()}`;
  for (const ask of [
    async (base: string) => String(await statusOf(TestClient.open(base, 'producer/persistent/public/default/t'))),
    async (base: string) => String((await rest(base, 'PUT', path)).status),
  ]) {
    const near = await frontEndUnderTest(t);
    await near.cluster.pretendOwner(dead, near.broker.topics.bundleOf(topic));
    t.match(await ask(near.base), /^(101|204)$/);
    t.same(await near.broker.liveBrokers(), [near.broker.brokerId]);
  }
});

t.test('forward: the owner is cut off without a word, or the broker in between ends → the client gets a legal close from that one', async (t) => {
  const accept = (socket: Socket) =>
    socket.once('data', (request) => {
      const key = /sec-websocket-key: (.*)\r\n/i.exec(request.toString('latin1'))?.[1] ?? '';
      const answer = createHash('sha1').update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest('base64');
      socket.write(`HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${answer}\r\n\r\n`);
      socket.write(Buffer.from([0x81, 2, 0x68, 0x69]));
      if (request.includes('/reader/')) setTimeout(() => socket.destroy(), 50);
    });
  const { near } = await withPeer(t, accept);
  const client = await TestClient.open(near.base, 'producer/persistent/public/default/t');
  const orphan = await TestClient.open(near.base, 'reader/persistent/public/default/t');
  t.match(await orphan.end(), { code: 1012, reason: /connect again/ });
  t.strictSame(orphan.frames, ['hi']);
  await near.frontEnd.close();
  t.match(await client.end(), { code: 1012 });
});

t.test('forward: brokers that point at each other → 503 instead of a loop', async (t) => {
  const { near, far } = await pair(t);
  far.broker.owner = async () => ({ brokerId: near.base, isSelf: false });
  t.equal((await rest(near.base, 'PUT', path)).status, 503);
  t.equal(await statusOf(TestClient.open(near.base, 'producer/persistent/public/default/t')), 503);
});

t.test('forward: the client cuts its connection → the owner frees its place', async (t) => {
  const { near, far } = await pair(t);
  const producer = await TestClient.open(near.base, 'producer/persistent/public/default/t');
  const loaded = await far.broker.topics.load(topic, { create: false });
  t.equal(loaded.connectionsCount, 1);
  producer.socket.terminate();
  await new Promise((resolve) => setTimeout(resolve, 100));
  t.equal(loaded.connectionsCount, 0);
  t.match(await raw(near.base, `GET ${path}/stats HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`), /^HTTP\/1\.1 200 /);
});

t.test('forward: the owner is frozen → a new socket is told soon to try again; a call is as soon as the cluster counts it as dead', async (t) => {
  let arrived = '';
  const listening = (socket: Socket) => void socket.on('data', (part) => (arrived += part));
  const { near, peer } = await withPeer(t, listening, fastClock(20));
  const refusal = await rest(near.base, 'GET', '/ws/v2/producer/persistent/public/default/t', undefined, { headers: upgradeHeaders });
  t.match(refusal, { status: 503, json: { reason: /try again/ } });
  t.ok(Number(refusal.headers.get('retry-after')) > 0);

  const calls = [rest(near.base, 'GET', `${path}/stats`), rest(near.base, 'PUT', path)];
  while (!/^GET \/admin/m.test(arrived) || !/^PUT \/admin/m.test(arrived)) await new Promise((resolve) => setTimeout(resolve, 5));
  await peer.close();
  for (const answer of await Promise.all(calls)) {
    t.match(answer, { status: 503, json: { reason: /unavailable.*try again/ } });
    t.ok(Number(answer.headers.get('retry-after')) > 0);
  }
});

t.test('forward: the owner does not answer a call, though it lives → the call has an end', async (t) => {
  const { near } = await withPeer(t, frozen, fastClock(1000));
  t.match(await rest(near.base, 'GET', `${path}/stats`), { status: 504, json: { reason: /has not responded/ } });
});

t.test('forward: the broker in between is counted as dead while its connections stay open → its consumer makes room at the owner', async (t) => {
  const { near, far } = await pair(t);
  const consumer = 'consumer/persistent/public/default/t/s';
  const through = await TestClient.open(near.base, consumer);
  t.equal(await statusOf(TestClient.open(far.base, consumer)), 409, 'an Exclusive consumer has its place');
  near.store.suspend();
  t.match(await through.end(), { code: 1012 });
  (await TestClient.open(far.base, consumer)).socket.close();
});

t.test('forward: the owner is counted as dead while its connections stay open → sockets to it end', async (t) => {
  const { near, far } = await pair(t);
  const producer = await TestClient.open(near.base, 'producer/persistent/public/default/t');
  far.store.suspend();
  t.match(await producer.end(), { code: 1012, reason: /connect again/ });
});

t.test('forward: explain, when the owner does not answer → that is the reason', async (t) => {
  const { near } = await withPeer(t, frozen, fastClock(1000));
  const { status, json } = await rest(near.base, 'GET', `${path}/subscription/s/explain`);
  t.match(
    { status, json },
    { status: 200, json: { reasons: [{ code: 'owner-elsewhere', text: /cannot be reached/, wayOut: /check that broker/ }] } },
  );
});

t.test('forward: calls that the owner does not answer hold up no other call', async (t) => {
  let stuckCount = 0;
  const { near } = await withPeer(t, (socket) =>
    socket.on('data', (request) => {
      if (String(request).includes('/stats')) stuckCount++;
      else socket.write('HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}');
    }),
  );
  for (let count = 0; count < 100; count++) rest(near.base, 'GET', `${path}/stats`).catch(() => undefined);
  await until(() => stuckCount === 100, 'all calls are forwarded');
  t.equal((await rest(near.base, 'GET', `${path}/backlog`)).status, 200);
});
