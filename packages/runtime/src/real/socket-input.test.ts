// Level: integration

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import t, { type Test } from 'tap';
import { onInput } from './socket-input.ts';

const event = (socket: Socket, name: string) => once(socket, name, { signal: AbortSignal.timeout(20_000) });

/** A shared key needs no certificate. */
const psk = Buffer.alloc(16, 1);
const cipher = { ciphers: 'PSK+HIGH', checkServerIdentity: () => undefined };

async function pair(t: Test, isEncrypted = false) {
  const server = (isEncrypted ? createTlsServer({ ...cipher, pskCallback: () => psk }) : createServer()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const target = { port: (server.address() as AddressInfo).port, host: '127.0.0.1' };
  const client = isEncrypted ? connectTls({ ...target, ...cipher, pskCallback: () => ({ psk, identity: 'test' }) }) : connect(target);
  const [socket] = (await once(server, isEncrypted ? 'secureConnection' : 'connection')) as [Socket];
  t.teardown(() => {
    client.destroy();
    socket.destroy();
    server.close();
  });
  return { client, socket };
}

t.test('a plain socket and an encrypted one read into the same memory', async (t) => {
  const buffers: ArrayBufferLike[] = [];
  for (const { client, socket } of [await pair(t), await pair(t, true)]) {
    onInput(socket, (bytes) => buffers.push(bytes.buffer));
    client.end('x');
    await event(socket, 'end');
  }
  t.equal(buffers.length, 2);
  t.ok(buffers[0] === buffers[1]);
});

t.test('sockets with early input that keep pausing get their own bytes, in order and never while paused', async (t) => {
  const run = async (seed: number, isEncrypted: boolean) => {
    const { client, socket } = await pair(t, isEncrypted);
    const sent = Buffer.from(Uint32Array.from({ length: 500_000 }, (_, index) => index * seed).buffer);
    const parts: Buffer[] = [];
    client.end(sent);
    await sleep(10);
    onInput(socket, (bytes) => {
      if (socket.isPaused()) t.fail('input while paused');
      if (parts.push(Buffer.from(bytes)) % seed !== 0) return;
      socket.pause();
      setTimeout(() => socket.resume(), 2);
    });
    await event(socket, 'end');
    t.ok(Buffer.concat(parts).equals(sent));
  };
  await Promise.all([1, 2, 3, 7].flatMap((seed) => [run(seed, false), run(seed, true)]));
});

t.test('a paused socket buffers little', async (t) => {
  for (const { client, socket } of [await pair(t), await pair(t, true)]) {
    onInput(socket, () => socket.pause());
    client.write(Buffer.alloc(8_000_000));
    await event(socket, 'pause');
    await sleep(100);
    t.ok(socket.bytesRead <= 256 * 1024, `${socket.bytesRead} bytes`);
  }
});

t.test('a paused socket notices that the client has gone', async (t) => {
  const { client, socket } = await pair(t);
  onInput(socket, () => socket.pause());
  client.end('x');
  await t.resolves(event(socket, 'end'));
});
