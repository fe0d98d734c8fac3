import { once } from 'node:events';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { WebSocketServer } from 'ws';

t.test('client: its broker reports that the owner of a topic is lost → it stays there, and leaves only a broker that is stopping', async (t) => {
  for (const [reason, stays] of [
    ['OWNER_UNAVAILABLE: the broker that serves the topic is unavailable: connect again', true],
    ['the broker is shutting down', false],
  ]) {
    const reached: number[] = [];
    // Mock brokers without multiplexing. The first socket is closed.
    const servers = [0, 1].map((index) =>
      new WebSocketServer({ host: '127.0.0.1', port: 0, verifyClient: ({ req }, done) => done(req.url.includes('/producer/'), 404) }).on(
        'connection',
        (socket) => {
          if (reached.push(index) === 1) socket.close(1012, reason);
        },
      ),
    );
    await Promise.all(servers.map((server) => once(server, 'listening')));
    const client = new Client({ url: servers.map((server) => `http://127.0.0.1:${server.address().port}`), isMultiplexed: false });
    client.producer('orders');
    await until(() => reached.length === 2, 'the producer reconnects');
    t.equal(reached[0] === reached[1], stays, reason);
    await client.close();
    for (const server of servers) server.close();
  }
});
