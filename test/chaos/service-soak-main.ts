// node test/chaos/service-soak-main.ts [--seconds 600]
// Runs the service of docs/service.md on a cluster with default settings, through restarts and failing orders.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Client, type Message } from '@daybook/client';
import { freePort } from '@daybook/runtime/testing';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { ChildProgram, temporaryFolder, until } from '../cluster/processes.ts';
import { codeBlocks } from '../docs/code-blocks.ts';

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '600' } } });
const folder = temporaryFolder();
const cluster = new LocalCluster({ log: console.log });
const billedFile = join(folder.path, 'billed');
const port = await freePort();
const accepted: number[] = [];
const isPoison = (id: number): boolean => id % 100 === 0;
let service: ChildProgram | undefined;

/** The page's `orders.js` unchanged, with a bank that always refuses some orders and sometimes refuses any. */
function writeService(urls: readonly string[]): void {
  const orders = codeBlocks().find(({ page, text }) => page === 'docs/service.md' && text.startsWith('// orders.js'));
  writeFileSync(join(folder.path, 'orders.mjs'), orders?.text ?? '');
  writeFileSync(
    join(folder.path, 'service.mjs'),
    `import { appendFileSync } from 'node:fs';
    import { Client } from '${import.meta.resolve('@daybook/client')}';
    import { startOrders } from './orders.mjs';
    const client = new Client({ url: ${JSON.stringify(urls)} });
    const server = startOrders(client, async ({ id, isPoison }) => {
      await new Promise((resolve) => setTimeout(resolve, 50));
      if (isPoison || Math.random() < 0.05) throw new Error('refused');
      appendFileSync(${JSON.stringify(billedFile)}, id + '\\n');
    }).listen(${port}, '127.0.0.1');
    process.once('SIGTERM', () => (server.close(), client.close().then(() => process.exit())));`,
  );
}

async function placeOrders(endMs: number): Promise<void> {
  for (let next = 1; Date.now() < endMs; await sleep(200)) {
    const order = async (id: number): Promise<void> => {
      const init = { method: 'POST', body: JSON.stringify({ id, isPoison: isPoison(id) }), signal: AbortSignal.timeout(40_000) };
      if ((await fetch(`http://127.0.0.1:${port}`, init).catch(() => undefined))?.status === 202) accepted.push(id);
    };
    await Promise.all(Array.from({ length: 5 }, () => order(next++)));
  }
}

async function restartInTurns(endMs: number): Promise<void> {
  for (let round = 0; Date.now() < endMs; round++, await sleep(15_000)) {
    if (service !== undefined) process.kill(service.pid, round % 3 === 0 ? 'SIGKILL' : 'SIGTERM');
    await until('the service has stopped', 60_000, () => service?.isRunning !== true);
    service = new ChildProgram(process.execPath, [join(folder.path, 'service.mjs')]);
    if (round % 3 !== 1) continue;
    cluster.kill(round % 2 === 0 ? 'broker' : 'bookie', Math.floor(round / 6) % 2);
    await cluster.restartKilled();
  }
}

async function deadLetters(urls: string[]): Promise<number[]> {
  const client = new Client({ url: urls });
  const reader = client.reader('orders-billing-DLQ', { startAfter: 'earliest' });
  const ids: number[] = [];
  for (let message: Message | undefined = await reader.receive(); message !== undefined; message = await reader.receive({ timeoutMs: 5000 }))
    ids.push(message.json<{ id: number }>().id);
  await client.close();
  return ids;
}

try {
  await cluster.start();
  const urls = cluster.brokers.map(({ url }) => url);
  writeService(urls);
  const endMs = Date.now() + Number(values.seconds) * 1000;
  await Promise.all([placeOrders(endMs), restartInTurns(endMs)]);
  // Ten retries with the default backoff take six minutes.
  await until('the backlog has drained', 600_000, async () => {
    await sleep(5000);
    return ((await cluster.call('GET', 'persistent/public/default/orders/stats')) as { backlogSize: number }).backlogSize === 0;
  });
  // Long enough for an inactive topic to be deleted.
  await sleep(190_000);
  const billed = readFileSync(billedFile, 'utf8').trim().split('\n').map(Number);
  const dead = await deadLetters(urls);
  const settled = new Set([...billed, ...dead]);
  const lost = accepted.filter((id) => !settled.has(id)).length;
  const healthyButDead = dead.filter((id) => !isPoison(id)).length;
  const repeated = billed.length + dead.length - settled.size;
  console.log(
    `${accepted.length} accepted, ${lost} lost, ${billed.length} billed, ${repeated} repeated, ${dead.length} dead letters (${healthyButDead} healthy)`,
  );
  process.exitCode = lost + healthyButDead === 0 && dead.length > 0 ? 0 : 1;
} finally {
  await service?.kill9();
  await cluster.end();
  folder.remove();
}
