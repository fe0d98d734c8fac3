// A crowd joins one topic's presence, on Daybook and on Centrifugo.
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { startCentrifugo } from '../broadcast-servers.ts';
import type { CrowdPlan } from '../live/crowd.ts';
import { untilQuiet } from '../machine.ts';
import type { Service } from '../processes.ts';
import { figure, progress, type Report, type Run } from '../section.ts';
import { startDaybook } from '../servers.ts';
import { tokenSecret, withTokens } from '../tokens.ts';

const limitSeconds = 120;

function centrifugo(watches: boolean): Promise<Service> {
  const presence = { presence: true, allow_presence_for_subscriber: true, join_leave: watches, force_push_join_leave: watches };
  return startCentrifugo({
    client: { token: { hmac_secret_key: tokenSecret } },
    channel: { without_namespace: { allow_subscribe_for_client: true, ...presence } },
  });
}

/** Undefined if the time is up. Stops the service afterwards. */
async function figuresOf(service: Service, plan: Omit<CrowdPlan, 'url' | 'pids'>): Promise<Record<string, number> | undefined> {
  const workerData: CrowdPlan = { ...plan, url: service.httpUrl, pids: service.pids() };
  await untilQuiet();
  const worker = new Worker(new URL('../live/crowd.ts', import.meta.url), { workerData, resourceLimits: { maxOldGenerationSizeMb: 4096 } });
  const signal = AbortSignal.timeout(limitSeconds * 1000);
  try {
    return (await once(worker, 'message', { signal }))[0];
  } catch (error) {
    if (signal.aborted) return undefined;
    throw error;
  } finally {
    await worker.terminate();
    await service.stop();
  }
}

export async function presence(run: Run): Promise<Report> {
  await run.servers();
  const table = [['Members', 'Figure', 'Daybook', 'Centrifugo', 'Centrifugo, no events']];
  for (const membersCount of [1000, 10_000].map((count) => Math.ceil(count * run.scale))) {
    const columns = [
      await figuresOf(await startDaybook([...withTokens, ...run.settings.daybook]), { product: 'daybook', watches: true, membersCount }),
      await figuresOf(await centrifugo(true), { product: 'centrifugo', watches: true, membersCount }),
      await figuresOf(await centrifugo(false), { product: 'centrifugo', watches: false, membersCount }),
    ];
    for (const title of Object.keys(columns.find(Boolean) ?? {})) {
      const cells = columns.map((figures) => (figures ? figure(figures[title] as number) : title === 'seconds' ? `over ${limitSeconds}` : ''));
      table.push(progress([figure(membersCount, 9), title, ...cells]));
    }
  }
  return { caption: 'One turn', table };
}
