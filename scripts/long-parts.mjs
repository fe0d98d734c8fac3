// The parts of `npm run test:long`. Each is a shell command that exits with 0 if it passes. None repeats a command of `.ci/run`.
import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { pathToFileURL } from 'node:url';
import { root } from './steps.mjs';

const program = (path) => `node test/${path}`;
const rowsPerPart = 6;
const simulationSeconds = 150;
const chaosSeconds = 180;

/** The bookie's tests that otherwise try only a sample of their crash points. */
function crashParts() {
  const folder = 'packages/bookie/src';
  const isSampled = (path) => path.endsWith('.test.ts') && readFileSync(`${root}/${folder}/${path}`, 'utf8').includes('crashPoints(');
  const paths = readdirSync(`${root}/${folder}`, { recursive: true }).filter(isSampled).sort();
  return Object.fromEntries(
    paths.map((path) => [`crash/${basename(path, '.test.ts')}`, `CRASH_STEP=1 TAP_TIMEOUT=3000 npm test -- ${folder}/${path}`]),
  );
}

async function kubernetesParts() {
  const { rows } = await import(pathToFileURL(`${root}/test/kubernetes/rows.ts`).href);
  const numbers = [...rows.keys()].filter((number) => !rows.get(number).hasZones);
  const parts = { 'kubernetes/zones': `test/kubernetes/run.sh --bundle ${[...rows.keys()].filter((number) => !numbers.includes(number)).join(' ')}` };
  while (numbers.length > 0) {
    const part = numbers.splice(0, rowsPerPart);
    // The Dockerfile's build stage takes minutes, so only the first part runs it.
    parts[`kubernetes/${part[0]}-${part.at(-1)}`] = `test/kubernetes/run.sh ${part[0] === 1 ? '' : '--bundle '}${part.join(' ')}`;
  }
  return parts;
}

/** Maps each part's name to its command. `seed` chooses the random inputs. The build must be current. */
export async function longParts(seed) {
  const worlds = ['ledger', 'bookie', 'cluster', 'rollback', 'broker', 'transactions', 'geo', 'admin', 'application'];
  const simulate = (world) => `${program('sim/main.ts')} --world ${world} --from ${seed} --seconds ${simulationSeconds} --jobs 2`;
  const chaos = (path) => `${program(`chaos/${path}`)} --seconds ${chaosSeconds}`;
  return {
    'tests/long': 'npm test -- --only long',
    'tests/properties': `TEST_SEED=${seed} npm test -- --only seeded`,
    ...Object.fromEntries(worlds.map((world) => [`sim/${world}`, simulate(world)])),
    'sim/tiny': `${program('sim/main.ts')} --world tiny --seconds ${simulationSeconds}`,
    'sim/mutations': program('sim/mutation-main.ts'),
    ...crashParts(),
    'chaos/kills': 'DAYBOOK_KILL_ROUNDS=20 TAP_TIMEOUT=1800 npm test -- test/chaos/kill-standalone.test.ts test/chaos/kill-bookie.test.ts',
    'chaos/power-cuts': program('chaos/power-cut-main.ts'),
    'chaos/ledgers': `${chaos('ledger-chaos/main.ts')} --seed ${seed}`,
    'chaos/brokers': chaos('broker-chaos-main.ts'),
    'chaos/apache-bookies': `${chaos('broker-chaos-main.ts')} --apache-bookies`,
    'chaos/client': chaos('client-chaos-main.ts'),
    'chaos/geo': `${chaos('geo-chaos-main.ts')} --partition-seconds 60`,
    'chaos/geo-three': `${program('chaos/geo-chaos-main.ts')} --clusters 3 --seconds 120 --partition-seconds 45`,
    'chaos/java-clients': `${program('pulsar-clients/chaos-main.ts')} ${chaosSeconds}`,
    'chaos/scalable-topics': `${program('pulsar-clients/scalable-main.ts')} ${chaosSeconds}`,
    'chaos/service': chaos('service-soak-main.ts'),
    'clients/go': `${program('pulsar-clients/main.ts')} go go-http`,
    'clients/scalable-topics': program('pulsar-clients/scalable-main.ts'),
    'clients/migration-small': program('pulsar-clients/migration-main.ts'),
    'clients/migration': `${program('pulsar-clients/migration-main.ts')} 1000000`,
    'clients/migration-stalled': `${program('pulsar-clients/migration-main.ts')} 100000 --stalled`,
    'clients/migration-seeds': `${program('pulsar-clients/migration-seeds.ts')} ${seed} 100`,
    'clients/integrations': program('pulsar-clients/integrations-main.ts'),
    'clients/pulsar-admin': program('conformance/pulsar-admin/main.ts'),
    'clients/go-admin': 'test/conformance/go-admin.sh',
    'clients/rest-fuzzer': 'test/conformance/schemathesis.sh 40',
    'clients/pulsar-broker': program('bookkeeper/pulsar-main.ts'),
    'storage/apache-bookies': `${program('bookkeeper/bookies-main.ts')} --long`,
    'differential/metrics': program('differential/metrics.ts'),
    'differential/live': `${program('differential/main.ts')} --seeds 2001-2150`,
    compose: 'test/compose/run.sh',
    ...(await kubernetesParts()),
  };
}
