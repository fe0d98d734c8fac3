import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { acceptTunnel } from './accept-tunnel.ts';
import { forwardedHeader } from './forward.ts';

/** Returns both ends of a connection on which a broker has asked for a tunnel. */
async function requestTunnel(t) {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const peer = connect(server.address().port, '127.0.0.1');
  peer.write(`GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n${forwardedHeader}: other:8080\r\n\r\n`);
  const [request, socket] = await once(server, 'upgrade');
  t.teardown(() => {
    peer.destroy();
    socket.destroy();
    server.close();
  });
  return { peer, request, socket };
}

for (const hasLeft of [false, true]) {
  t.test(`the other broker ${hasLeft ? 'leaves during the handshake → the socket is closed' : 'stays → the tunnel opens'}`, async (t) => {
    const { peer, request, socket } = await requestTunnel(t);
    const broker = { gate: { isBroker: async () => true }, brokers: { whenGone: () => ({ stop() {} }) } };
    const connections = { refusalOf: async () => hasLeft && peer.end() && (await once(socket, 'end')) };
    const brokerIds = [];
    await acceptTunnel({ broker, clock: new RealClock(), connections }, request, socket, (caller) => brokerIds.push(caller.through));
    t.same(brokerIds, hasLeft ? [] : ['other:8080']);
    t.equal(socket.destroyed, hasLeft);
  });
}
