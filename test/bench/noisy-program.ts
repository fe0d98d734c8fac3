// Runs workloads of the noisy tenant in a process of its own, so that they do not delay the latency measurement.
// It posts once when it is prepared, runs between the next two messages, and then posts the outcomes of its requests.
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { pause } from '../chaos/processes.ts';
import { Scene, type Target, workloads } from './noisy-tenant.ts';

const { names, ...target } = JSON.parse(process.argv[2] as string) as Target & { names: string[] };
const roundPauseMs = 500;
// It stands for another machine, so it must not take CPU time from the server. With autogroups, `nice` counts only within a session.
if (existsSync('/proc/self/autogroup')) writeFileSync('/proc/self/autogroup', '19');
process.once('disconnect', () => process.exit());

const loads: { scene: Scene; round: () => Promise<unknown> }[] = [];
for (const [name, prepare] of Object.entries(workloads)) {
  if (!names.includes(name)) continue;
  const scene = new Scene(target);
  await scene.admin('PUT', 'tenants/noisy', { allowedClusters: ['standalone'] });
  await scene.admin('PUT', `namespaces/${scene.namespace}`);
  loads.push({ scene, round: await prepare(scene) });
}
const report = () => process.send?.(loads.map(({ scene }) => scene.takeCounts()));
report();
await once(process, 'message');
process.once('message', report);
await Promise.all(
  loads.map(async ({ round }) => {
    for (;;) await round().then(() => pause(roundPauseMs));
  }),
);
