import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { TestClient, tokenOf } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { WebSocket } from 'ws';
import { numbers, topics, twoBrokers } from './two-brokers.ts';
import { securedBrokers } from './users.ts';

/** A proxy that buffers everything, and passes on `bytesPerTick` in each direction every 20 ms. */
async function slowLink(t: Test, to: string) {
  const sockets: Socket[] = [];
  const link = { base: '', bytesPerTick: 4000, passedBytes: 0 };
  const server = createServer((near) => {
    const ends = [near, connect(Number(to.split(':')[1]), '127.0.0.1')];
    sockets.push(...ends);
    for (const [from, onto] of [ends, ends.toReversed()]) {
      let waiting = Buffer.alloc(0);
      const timer = setInterval(() => {
        link.passedBytes += Math.min(waiting.length, link.bytesPerTick);
        onto.write(waiting.subarray(0, link.bytesPerTick));
        waiting = waiting.subarray(link.bytesPerTick);
      }, 20);
      from.on('data', (data) => {
        waiting = Buffer.concat([waiting, data]);
      });
      from
        .on('error', () => {})
        .on('close', () => {
          clearInterval(timer);
          onto.destroy();
        });
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  link.base = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return link;
}

for (const platform of [{}, { WebSocket }])
  t.test(
    `a message of 5 MB on a slow link, in ${'WebSocket' in platform ? 'a page' : 'Node.js'} → a new token, a new channel and a live message pass it`,
    async (t) => {
      const { near, root, clientOf } = await securedBrokers(t);
      const link = await slowLink(t, near.base);
      let token = await tokenOf('root');
      const client = clientOf(() => token, { url: `http://${link.base}`, timeoutMs: 30_000, ...platform });
      const [history, live] = await Promise.all([client.reader('history'), client.reader('live')]);
      const large = randomBytes(5_000_000);
      await root.producer('history').send(large);
      await until(() => link.passedBytes > 100_000);
      token = await tokenOf('root', { jti: 'another' });
      await client.producer('live').send('hello');
      t.equal((await live.receive()).text, 'hello');
      t.ok(link.passedBytes < large.length / 2, `after ${link.passedBytes} bytes`);
      link.bytesPerTick = large.length;
      t.ok(large.equals((await history.receive()).payload));
    },
  );

t.test('a large message arrives slowly → the client hears pongs meanwhile', async (t) => {
  const { first } = await twoBrokers(t);
  const link = await slowLink(t, first.base);
  const producer = await TestClient.open(link.base, `producer/${topics}/t`);
  producer.send('ping');
  producer.send({ payload: 'x'.repeat(2_000_000) });
  await until(() => producer.frames.length >= 2);
  t.same(producer.frames.slice(0, 2), ['pong', 'pong']);
});

for (const [producersCount, messageBytes] of [
  [30, 100_000],
  [12, 3_000_000],
])
  t.test(`${producersCount} throttled producers with messages of ${messageBytes} bytes → another one goes on`, async (t) => {
    const { first, admin, moveTo } = await twoBrokers(t);
    await moveTo(first);
    const losses: string[] = [];
    const client = new Client({ url: `http://${first.base}`, onConnection: ({ kind }) => kind === 'lost' && losses.push(kind) });
    t.teardown(() => client.close({ timeoutMs: 100 }));
    const payload = new Uint8Array(messageBytes);
    const slow = await Promise.all(numbers(producersCount).map((name) => client.producer(`slow${name}`)));
    for (const { topic } of slow)
      await admin.post(`${topics}/${topic}/publishRate`, { publishThrottlingRateInMsg: -1, publishThrottlingRateInByte: 1000 });
    for (const producer of slow) for (let bytes = 0; bytes < 5_000_000 + messageBytes; bytes += messageBytes) producer.send(payload).catch(() => {});
    const free = client.producer('free');
    for (const _ of numbers(20)) await free.send(payload, { timeoutMs: 20_000 });
    t.same(losses, []);
  });
