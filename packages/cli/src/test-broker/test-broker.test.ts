import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@daybook/client';
import { issueUserToken } from '@daybook/client/tokens';
import t, { type Test } from 'tap';
import { WebSocket } from 'ws';
import { durationMs } from './duration.ts';
import { type StartOptions, startDaybook, type TestDaybook } from './index.ts';

type Frame = Record<string, unknown> & { messageId: string; payload: string };

/** A WebSocket of the Pulsar kind: what it gets, one by one. */
class Peer {
  readonly #frames: Frame[] = [];
  #wake: () => void = () => {};
  readonly socket: WebSocket;

  private constructor(socket: WebSocket) {
    this.socket = socket;
    socket.on('message', (data: Buffer) => {
      this.#frames.push(JSON.parse(data.toString()) as Frame);
      this.#wake();
    });
  }

  static async open({ url }: TestDaybook, path: string): Promise<Peer> {
    const socket = new WebSocket(`${url.replace('http', 'ws')}/ws/v2/${path}`);
    const peer = new Peer(socket);
    await once(socket, 'open');
    return peer;
  }

  /** Also what has come already. */
  get waitingCount(): number {
    return this.#frames.length;
  }

  async next(): Promise<Frame> {
    while (this.#frames.length === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#frames.shift() as Frame;
  }

  async nextText(): Promise<string> {
    const { messageId, payload } = await this.next();
    this.socket.send(JSON.stringify({ messageId }));
    return Buffer.from(payload, 'base64').toString();
  }

  async publish(text: string, more: object = {}): Promise<Frame> {
    this.socket.send(JSON.stringify({ payload: Buffer.from(text).toString('base64'), ...more }));
    return this.next();
  }
}

const orders = 'persistent/public/default/orders';

async function started(t: Test, options?: StartOptions) {
  const daybook = await startDaybook(options);
  t.teardown(() => daybook.close());
  const consumer = (query = '') => Peer.open(daybook, `consumer/${orders}/billing?subscriptionType=Shared${query}`);
  return { daybook, consumer, producer: () => Peer.open(daybook, `producer/${orders}`) };
}

t.test('a hundred side by side → each has its own port and topics, and is gone when it is closed', async (t) => {
  const all = await Promise.all(Array.from({ length: 100 }, () => startDaybook({ memory: true })));
  t.equal(new Set(all.map(({ port }) => port)).size, 100);
  const [first, second] = all as [TestDaybook, TestDaybook];
  await (await Peer.open(first, `producer/${orders}`)).publish('hello');
  const topics = async ({ url }: TestDaybook) => (await fetch(`${url}/admin/v2/persistent/public/default`)).json();
  t.same(await topics(first), ['persistent://public/default/orders']);
  t.same(await topics(second), []);
  await Promise.all(all.map((daybook) => daybook.close()));
  await t.rejects(fetch(first.url));
  const { url } = await (async () => {
    await using daybook = await startDaybook({ memory: true });
    return daybook;
  })();
  await t.rejects(fetch(url), 'closed at the end of its block');
  t.throws(() => first.failNext('publish'), { message: /closed/ });
});

t.test('advance → delayed messages come in the order of their times, and no earlier', async (t) => {
  const { daybook, consumer, producer } = await started(t);
  const peer = await consumer();
  const publisher = await producer();
  await publisher.publish('in an hour', { deliverAfterMs: 3_600_000 });
  await publisher.publish('in ten minutes', { deliverAfterMs: 600_000 });
  await daybook.advance('9 minutes');
  t.equal(peer.waitingCount, 0);
  await daybook.advance('2 minutes');
  t.equal(peer.waitingCount, 1);
  await daybook.advance('30 days');
  t.same([await peer.nextText(), await peer.nextText()], ['in ten minutes', 'in an hour']);
});

t.test('advance → what nobody acknowledges comes again, and who is connected stays so', async (t) => {
  const { daybook, consumer, producer } = await started(t);
  const peer = await consumer('&ackTimeoutMillis=60000');
  await (await producer()).publish('hello');
  t.match(await peer.next(), { redeliveryCount: 0 });
  await daybook.advance('59 seconds');
  t.equal(peer.waitingCount, 0);
  await daybook.advance('2 seconds');
  t.match(await peer.next(), { redeliveryCount: 1 });
  t.equal(peer.socket.readyState, WebSocket.OPEN);
});

t.test('advance → old messages expire, consumed ones are kept for as long as they should be', async (t) => {
  const { daybook, consumer, producer } = await started(t, {
    settings: { ttlDurationDefaultInSeconds: 3_600, defaultRetentionTimeInMinutes: 600, defaultRetentionSizeInMB: -1 },
  });
  (await consumer()).socket.close();
  await (await producer()).publish('hello');
  const stats = async () => (await (await fetch(`${daybook.url}/admin/v2/${orders}/stats`)).json()) as { backlogSize: number; storageSize: number };
  await daybook.advance('50 minutes');
  t.not((await stats()).backlogSize, 0);
  await daybook.advance('20 minutes');
  t.equal((await stats()).backlogSize, 0);
  t.not((await stats()).storageSize, 0, 'retained');
  await daybook.advance('1 day');
  t.equal((await stats()).storageSize, 0);
});

t.test('failNext: publish → refused and not stored, on that topic alone', async (t) => {
  const { daybook, consumer, producer } = await started(t);
  const peer = await consumer();
  const publisher = await producer();
  daybook.failNext('publish', { topic: 'others' });
  t.match(await publisher.publish('1'), { result: 'ok' });
  daybook.failNext('publish', { topic: 'orders', times: 2 });
  t.match(await publisher.publish('2'), { result: /^send-error/, errorMsg: /failNext/ });
  t.match(await publisher.publish('3'), { result: /^send-error/ });
  t.match(await publisher.publish('4'), { result: 'ok' });
  t.same([await peer.nextText(), await peer.nextText()], ['1', '4']);
});

t.test('failNext: broker → the message is stored, its answer lost with the connection, and the broker is back', async (t) => {
  const { daybook, consumer, producer } = await started(t);
  const former = await consumer();
  const publisher = await producer();
  daybook.failNext('broker');
  publisher.publish('hello').catch(() => {});
  const [code] = (await once(publisher.socket, 'close')) as [number];
  t.equal(code, 1006, 'nobody said good-bye');
  await daybook.advance(0);
  t.equal(publisher.waitingCount, 0);
  t.not(former.socket.readyState, WebSocket.OPEN);
  t.equal(await (await consumer()).nextText(), 'hello');
  t.match(await (await producer()).publish('again'), { result: 'ok' });
});

t.test('failNext: delivery → one message comes twice', async (t) => {
  const { daybook, consumer, producer } = await started(t);
  const peer = await consumer();
  const publisher = await producer();
  daybook.failNext('delivery');
  await publisher.publish('1');
  await publisher.publish('2');
  t.same([await peer.nextText(), await peer.nextText(), await peer.nextText()], ['1', '1', '2']);
});

t.test('restart → what was stored is there, also when several are asked for at once', async (t) => {
  const { daybook, consumer, producer } = await started(t);
  (await consumer()).socket.close();
  await (await producer()).publish('hello');
  await Promise.all([daybook.restart(), daybook.restart()]);
  t.equal(await (await consumer()).nextText(), 'hello');
});

t.test('what cannot be → refused, with what to write instead', async (t) => {
  const { daybook } = await started(t);
  for (const [text, ms] of [
    ['1.5 hours', 5_400_000],
    ['1 day', 86_400_000],
    ['20 ms', 20],
    [7, 7],
  ] as const)
    t.equal(durationMs(text), ms);
  for (const text of ['10 minuts', '-1 days', '', 'soon', Number.NaN]) {
    await t.rejects(daybook.advance(text as '1 day'), { message: /'10 minutes'/ });
  }
  t.throws(() => daybook.failNext('everything' as 'publish'), { message: /publish, broker, delivery/ });
  await t.rejects(startDaybook({ memory: false } as object), { message: /standalone/ });
  await t.rejects(startDaybook({ settings: { maxMesageSize: 1 } }), { message: /maxMessageSize/ });
  await t.rejects(startDaybook({ port: daybook.port }), { message: /in use/ });
});

t.test('authentication and an apply file → a user returns after a day; a bad file → its line', async (t) => {
  const apply = `${t.testdir()}/app.yaml`;
  writeFileSync(apply, 'tenants: {acme: {namespaces: {app: {topics: {room: {partitions: 2}}}}}}');
  const daybook = await startDaybook({ authentication: true, apply });
  t.teardown(() => daybook.close());
  const key = await daybook.issuerKey('acme');
  t.equal(await daybook.issuerKey('acme'), key);
  const permissions = [{ topic: 'acme/app/room', actions: ['produce', 'consume'] as const }];
  const user = new Client({ url: daybook.url, token: () => issueUserToken(key, { user: 'ann', permissions }) });
  await user.producer('acme/app/room').send('before');
  await daybook.advance('1 day');
  t.equal((await user.reader('acme/app/room', { startAfter: 'earliest' }).receive())?.text, 'before');
  await user.close();
  await t.rejects(new Client(daybook.url).admin.get('tenants'), { status: 401 });
  const { admin } = new Client({ url: daybook.url, token: String(daybook.adminToken) });
  t.match(await admin.get('persistent/acme/app/room/partitions'), { partitions: 2 });
  writeFileSync(apply, '\ntenants: {acme: {namespace: {}}}');
  await t.rejects(startDaybook({ apply }), /line 2/);
});

t.test('tokenFor → a token with the permissions of its role; without authentication → an error', async (t) => {
  const daybook = await startDaybook({ authentication: true });
  const shop = new Client({ url: daybook.url, token: await daybook.tokenFor('shop') });
  t.teardown(() => shop.close().then(() => daybook.close()));
  const { admin } = new Client({ url: daybook.url, token: String(daybook.adminToken) });
  await admin.post('namespaces/public/default/permissions/shop', ['produce']);
  await shop.producer('orders').send('allowed');
  await t.rejects(shop.reader('orders').ready(), { status: 403 });
  await t.rejects(daybook.tokenFor(''), /must not be empty/);
  await t.rejects((await started(t)).daybook.tokenFor('shop'), /authentication: true/);
});

t.test('advance → a handler commits its short transaction, and an abandoned one times out', async (t) => {
  const daybook = await startDaybook();
  const client = new Client(daybook.url);
  t.teardown(() => client.close().then(() => daybook.close()));
  const nightly = await client.producer('nightly');
  const worker = await client.consumer('nightly', 'workers', { type: 'Shared' });
  const outcomes: string[] = [];
  void worker.run(
    async (job) => {
      await client.transaction(async (tx) => {
        await tx.send(nightly, 'run', { deliverAfterMs: 86_400_000 });
        await sleep(50);
        tx.ack(job);
      });
      outcomes.push('committed');
    },
    { onError: (error) => outcomes.push(String(error)) },
  );
  await nightly.send('run', { deliverAfterMs: 43_200_000 });
  await daybook.advance('3 days');
  t.same(outcomes, ['committed', 'committed', 'committed']);
  await t.rejects(
    client.transaction(() => daybook.advance('1 hour')),
    { code: 'REFUSED' },
  );
});
