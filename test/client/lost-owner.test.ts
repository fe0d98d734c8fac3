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
    // These mock brokers close the first channel.
    const servers = [0, 1].map((index) =>
      new WebSocketServer({ host: '127.0.0.1', port: 0 }).on('connection', (socket) => {
        socket.once('message', (frame) => {
          const { open } = JSON.parse(frame);
          socket.send(JSON.stringify({ opened: open }));
          if (reached.push(index) === 1) socket.send(JSON.stringify({ close: open, code: 1012, reason }));
        });
      }),
    );
    await Promise.all(servers.map((server) => once(server, 'listening')));
    const client = new Client({ url: servers.map((server) => `http://127.0.0.1:${server.address().port}`), connectTimeoutMs: 500 });
    t.teardown(async () => {
      await client.close();
      for (const server of servers) server.close();
    });
    client.producer('orders');
    await until(() => reached.length === 2, 'the producer reconnects');
    t.equal(reached[0] === reached[1], stays, reason);
  }
});
