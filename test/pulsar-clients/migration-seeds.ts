// node test/pulsar-clients/migration-seeds.ts [FIRST_SEED] [COUNT]
// Migrates one namespace of a real Pulsar for each seed, while the source changes and the command is killed.
// It needs Maven and a JDK, and downloads Pulsar unless PULSAR_HOME is set.

import { startDaybook, startPulsar } from '../bench/servers.ts';
import { until } from '../cluster/processes.ts';
import { Cluster } from './migration/cluster.ts';
import { pulsarSettings, runSeeds } from './migration/seeded-migration.ts';

const [firstSeed = 1, count = 20] = process.argv.slice(2).map(Number);
const seeds = Array.from({ length: count }, (_, index) => firstSeed + index);
// The optimising compiler and the log would take much of the machine.
Object.assign(process.env, { PULSAR_EXTRA_OPTS: '-XX:TieredStopAtLevel=1', PULSAR_LOG_ROOT_LEVEL: 'error', PULSAR_LOG_LEVEL: 'error' });
const [pulsar, daybook] = await Promise.all([startPulsar(pulsarSettings), startDaybook()]);
let results: boolean[];
try {
  // The standalone is healthy before it has created its cluster.
  await until('the cluster exists', 60_000, async () => (await new Cluster(pulsar).call<string[]>('GET', 'clusters')).includes('standalone'));
  results = await runSeeds({ pulsar, daybook }, seeds, 8);
} finally {
  await Promise.all([pulsar.stop(), daybook.stop()]);
}
const failedCount = results.filter((isOk) => !isOk).length;
console.log(`${results.length - failedCount} passed, ${failedCount} failed`);
process.exit(failedCount === 0 ? 0 : 1);
