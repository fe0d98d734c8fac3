import { once } from 'node:events';
import { createServer } from 'node:net';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { ZooKeeperClient } from './zookeeper-client.ts';

const frame = (body: Uint8Array) => {
  const out = Buffer.alloc(4 + body.length);
  out.writeInt32BE(body.length, 0);
  out.set(body, 4);
  return out;
};

/** A client on a simulated clock, and a server that completes a handshake only when told to. */
async function withManualServer(t, addressesCount) {
  const handshakes = [];
  const server = createServer((socket) => socket.on('error', () => {}).once('data', () => handshakes.push(socket)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const queue = new EventQueue({ seed: 1 });
  const servers = Array(addressesCount).fill(`127.0.0.1:${server.address().port}`).join();
  const client = new ZooKeeperClient({ servers, root: '/', sessionTimeoutMs: 60_000, clock: new SimClock(queue), onState: () => {} });
  t.teardown(async () => {
    server.close();
    await Promise.all([client.close(), queue.runFor(2000)]);
  });
  const nextHandshake = async () => {
    await until(() => handshakes.length > 0, 'a handshake');
    return handshakes.shift();
  };
  const accept = async (socket) => {
    // Protocol 0, a timeout of 60 s, session 1, and a password of 16 bytes.
    socket.write(frame(Buffer.from(`000000000000ea60000000000000000100000010${'00'.repeat(16)}`, 'hex')));
    await until(() => client.isConnected, 'a session');
  };
  return { client, queue, nextHandshake, accept };
}

t.test('a single server abandons a handshake -> one retry after 2 s in each outage, which may then be slow', async (t) => {
  const { client, queue, nextHandshake, accept } = await withManualServer(t, 1);
  for (let outage = 0; outage < 2; outage++) {
    await nextHandshake();
    await queue.runFor(2000);
    const retry = await nextHandshake();
    t.equal(client.obstacle, 'the server does not respond');
    await queue.runFor(15_000);
    await accept(retry);
    retry.destroy();
  }
});

t.test('a single server completes a handshake -> the retry timer leaves the connection open', async (t) => {
  const { client, queue, nextHandshake, accept } = await withManualServer(t, 1);
  const socket = await nextHandshake();
  await accept(socket);
  let pings = 0;
  socket.on('data', () => pings++);
  await queue.runFor(6000);
  await until(() => pings > 0, 'a ping');
  t.ok(client.isConnected);
});

t.test('a server of an ensemble is slow to complete a handshake -> it gets its share of the session timeout', async (t) => {
  const { queue, nextHandshake, accept } = await withManualServer(t, 3);
  const socket = await nextHandshake();
  await queue.runFor(15_000);
  await t.resolves(accept(socket));
});
