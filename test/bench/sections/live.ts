// A live application on Daybook, on Centrifugo and on a bare `ws` server: docs/benchmarks.md#a-live-application.
import { once } from 'node:events';
import { closeSync, fdatasyncSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { startBareChannels, startCentrifugo } from '../broadcast-servers.ts';
import type { Figures, Plan } from '../live/application.ts';
import { untilQuiet } from '../machine.ts';
import type { Service } from '../processes.ts';
import { figure, progress, quantile, type Report, type Run } from '../section.ts';
import { startDaybook } from '../servers.ts';
import { issuerPublicKey, withTokens } from '../tokens.ts';

const seconds = 6;
const idleSeconds = 30;

const centrifugoWithHistory = {
  client: { token: { ecdsa_public_key: issuerPublicKey } },
  channel: {
    without_namespace: {
      allow_subscribe_for_client: true,
      allow_publish_for_client: true,
      history_size: 300,
      history_ttl: '3600s',
      force_recovery: true,
    },
  },
};

/** Stops the service afterwards. */
async function figuresOf(run: Run, service: Service, product: Plan['product'], own: Partial<Plan> = {}): Promise<Figures> {
  const workerData: Plan = { product, urls: [service.httpUrl], pids: service.pids(), usersCount: run.usersCount, seconds, idleSeconds, ...own };
  await untilQuiet();
  const worker = new Worker(new URL('../live/application.ts', import.meta.url), { workerData, resourceLimits: { maxOldGenerationSizeMb: 4096 } });
  try {
    const [figures] = await once(worker, 'message');
    progress([service.name, JSON.stringify(figures)]);
    return figures;
  } finally {
    await worker.terminate();
    await service.stop();
  }
}

function syncP99Ms(folder: string): number {
  const file = openSync(join(folder, 'sync-probe'), 'w');
  const timesMs = Float64Array.from({ length: 500 }, () => {
    const startMs = performance.now();
    writeSync(file, Buffer.alloc(4096));
    fdatasyncSync(file);
    return performance.now() - startMs;
  });
  closeSync(file);
  return quantile(timesMs.sort(), 0.99);
}

export async function live(run: Run): Promise<Report> {
  await run.servers();
  const daybook = await startDaybook([...withTokens, ...run.settings.daybook]);
  const syncMs = syncP99Ms(daybook.folder);
  const ours = await figuresOf(run, daybook, 'daybook');
  const peers = [
    await figuresOf(run, await startCentrifugo(centrifugoWithHistory), 'centrifugo'),
    await figuresOf(run, await startBareChannels(), 'bare', { idleSeconds: 0 }),
  ];
  const rows = Object.entries(ours).map(([title, value]) => {
    const others = peers.map((figures) => figures[title]);
    const ratios = others.map((other) => (other ? (value / other).toFixed(2) : ''));
    return [title, figure(value), ...others.map((other) => (other === undefined ? '' : figure(other))), ...ratios];
  });
  return {
    caption: `${figure(run.usersCount, 9)} users, a sync's p99 ${figure(syncMs, 2)} ms`,
    table: [['Figure', 'Daybook', 'Centrifugo', 'Bare `ws`', '÷ Centrifugo', '÷ `ws`'], ...rows],
  };
}
