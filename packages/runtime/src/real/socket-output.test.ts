// Level: integration

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { TextOutput } from './socket-output.ts';

async function pair(t: Test) {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [socket] = (await once(server, 'connection')) as [Socket];
  t.teardown(() => {
    client.destroy();
    socket.destroy();
    server.close();
  });
  return { client, socket };
}

t.test('short texts fill the connection → all arrive once and in order, with what the socket itself has written', async (t) => {
  const { client, socket } = await pair(t);
  const output = new TextOutput(socket);
  const sent: string[] = [];
  for (let fullCount = 0; fullCount < 20;) {
    sent.push(`${sent.length},`.repeat(1999));
    if (sent.length % 50 === 0) socket.write(sent.at(-1) as string);
    else if (!output.write(sent.at(-1) as string, 'latin1')) fullCount++;
  }
  t.ok(output.writableLength > 0);
  socket.end();
  t.ok((await text(client)) === sent.join(''));
});

t.test('a closed socket whose descriptor is in use again → nothing is written there', async (t) => {
  const { socket, client } = await pair(t);
  const output = new TextOutput(socket.on('error', () => {}));
  socket.destroy();
  client.destroy();
  await once(socket, 'close');
  const next = await pair(t);
  t.equal(output.write('secret', 'latin1'), false);
  next.socket.end();
  next.client.end();
  t.same(await Promise.all([text(next.client), text(next.socket)]), ['', '']);
});
