import { connect } from 'node:net';
import { fileURLToPath } from 'node:url';
import { Client } from '@daybook/client';
import { freePort, until } from '@daybook/runtime/testing';
import t from 'tap';
import { ChildProgram, temporaryFolder } from '../cluster/processes.ts';

const daybook = fileURLToPath(new URL('../../packages/cli/bin/daybook.js', import.meta.url));

t.test('a server without spare descriptors refuses connections on each port, and keeps storing', async (t) => {
  const port = await freePort();
  const binaryPort = await freePort();
  const folder = temporaryFolder();
  const words = ['standalone', '--data', folder.path, '--port', `${port}`, '--set', `brokerServicePort=${binaryPort}`];
  const server = new ChildProgram('sh', ['-c', 'ulimit -n 1024; exec "$@"', 'sh', process.execPath, daybook, ...words]);
  t.teardown(() => server.kill9().then(folder.remove));
  const url = `http://127.0.0.1:${port}`;
  await server.untilHealthy(url, 60_000);
  const client = new Client(url);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const producer = client.producer('t');
  await producer.ready();
  for (const flooded of [port, binaryPort]) {
    const idle = Array.from({ length: 1100 }, () =>
      connect(flooded, '127.0.0.1')
        .on('error', () => undefined)
        .resume(),
    );
    t.teardown(() => idle.map((socket) => socket.destroy()));
    await until(() => idle.filter(({ closed }) => closed).length >= 300);
    await t.resolves(producer.send('x'));
    for (const socket of idle) socket.destroy();
    await server.untilHealthy(url, 60_000);
  }
  t.match(server.output, /short of file descriptors/);
});
