// Level: integration

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import * as net from 'node:net';
import * as tls from 'node:tls';
import t from 'tap';
import { Authority } from '../../front-ends/shared/testing/authority.ts';
import { connectionMemory } from './connection-memory.ts';

const mib = 1024 * 1024;

for (const [transport, event] of [
  [net, 'connection'],
  [tls, 'secureConnection'],
]) {
  t.test(`${event}: a client that reads part of one large write makes progress`, async (t) => {
    const authority = new Authority(t);
    const server = transport.createServer(authority.sign('broker')).listen(0, '127.0.0.1');
    t.teardown(() => void server.close());
    await once(server, 'listening');
    const client = transport.connect({ host: '127.0.0.1', port: server.address().port, ca: readFileSync(authority.file('ca.pem')) });
    const [socket] = await once(server, event);
    t.teardown(() => [client.destroy(), socket.destroy()]);
    const budget = { account: (_tenant, holder) => holder };
    const { delivering } = connectionMemory({ receiving: budget, delivering: budget }, socket, '', {});
    socket.write(Buffer.alloc(64 * mib));
    const before = delivering.movedBytes();
    while (client.bytesRead < 24 * mib) await once(client, 'data', { signal: AbortSignal.timeout(30_000) });
    t.ok(delivering.movedBytes() - before > mib, `from ${before} to ${delivering.movedBytes()}`);
  });
}
