import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import { freePort } from '@daybook/runtime/testing';
import type { Test } from 'tap';
import { WebSocket } from 'ws';
import { type ChildProgram, clusterMembers } from '../cluster/processes.ts';
import { drain } from './load.ts';
import { currentRoot, runDaybook, scratchFolder, untilStarted } from './releases.ts';

/** Releases before 0.5.0 lack the shared socket of this build's client. */
async function publishPlainly(port: number, text: string): Promise<void> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/ws/v2/producer/persistent/public/default/orders`);
  const signal = AbortSignal.timeout(30_000);
  await once(socket, 'open', { signal });
  socket.send(JSON.stringify({ payload: Buffer.from(text).toString('base64') }));
  await once(socket, 'message', { signal });
  socket.close();
}

/** Runs `daybook cluster` of the release at `root`, ends all its processes, and starts this build on its folder at once. */
export async function checkStartAfter(t: Test, root: string, ending: 'kill' | 'stop'): Promise<void> {
  const folder = scratchFolder();
  const port = await freePort();
  const start = async (checkout: string): Promise<ChildProgram> => {
    const program = runDaybook(checkout, ['cluster', '--bookies', '1', '--brokers', '1', '--port', `${port}`, '--data', folder]);
    t.teardown(() => program.stop());
    await untilStarted(program, async () => program.output.includes(' is ready') && existsSync(join(folder, 'cluster.json')));
    return program;
  };
  const withClient = async <T>(use: (client: Client) => Promise<T>): Promise<T> => {
    const client = new Client(`http://127.0.0.1:${port}`);
    return use(client).finally(() => client.close({ timeoutMs: 1 }));
  };

  const old = await start(root);
  await withClient((client) => client.admin.put('persistent/public/default/orders/subscription/billing'));
  await publishPlainly(port, 'before');
  if (ending === 'stop') await old.stop();
  else {
    // ZooKeeper is the first, so no session can end in an orderly way.
    for (const { pid } of clusterMembers(folder)) process.kill(pid, 'SIGKILL');
    await old.kill9();
  }

  await start(currentRoot);
  await withClient(async (client) => {
    await client.producer('orders').send('after');
    t.strictSame(await drain(client, 'orders', 'billing', 2), ['before', 'after']);
  });
}
