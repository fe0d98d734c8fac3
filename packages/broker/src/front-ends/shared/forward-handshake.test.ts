import { once } from 'node:events';
import { createServer } from 'node:net';
import { PassThrough } from 'node:stream';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { Forwarder } from './forward.ts';

t.test('forwarder: the other broker’s session ends during a silent handshake → it fails at once, without its timeout', async (t) => {
  const server = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close());
  const brokerId = `127.0.0.1:${server.address().port}`;
  const waiting = new Set<() => void>();
  const whenGone = (_, listener) => {
    waiting.add(listener);
    return { stop: () => waiting.delete(listener) };
  };
  // This clock never advances.
  const forwarder = new Forwarder(
    { brokerId: 'own', gate: { brokerToken: async () => undefined }, toBrokers: {}, brokers: { whenGone } },
    new SimClock(new EventQueue({ seed: 1 })),
  );
  const upgrade = { brokerId, waitMaxMs: 5000, identity: {}, caller: { address: 'client' } };
  for (const open of [
    () => forwarder.tunnel('/peer', brokerId),
    () => forwarder.upgrade({ url: '/ws', headers: {} }, new PassThrough(), Buffer.alloc(0), upgrade),
  ]) {
    const refused = t.rejects(open(), { status: 503 });
    const [socket] = await once(server, 'connection');
    for (const listener of waiting) listener();
    await Promise.all([refused, once(socket, 'close')]);
  }
});
