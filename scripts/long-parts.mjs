// The parts of `npm run test:long`. Each is a shell command that exits with 0 if it passes. None repeats a command of `.ci/run`.
import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { pathToFileURL } from 'node:url';
import { root } from './steps.mjs';

const program = (path) => `node test/dist/${path}`;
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
  const { rows } = await import(pathToFileURL(`${root}/test/dist/kubernetes/rows.js`).href);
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
  const simulate = (world) => `${program('sim/main.js')} --world ${world} --from ${seed} --seconds ${simulationSeconds} --jobs 2`;
  const chaos = (path) => `${program(`chaos/${path}`)} --seconds ${chaosSeconds}`;
  return {
    'tests/long': 'npm test -- --level long',
    'tests/properties': `TEST_SEED=${seed} npm run --silent test:unit`,
    ...Object.fromEntries(worlds.map((world) => [`sim/${world}`, simulate(world)])),
    'sim/tiny': `${program('sim/main.js')} --world tiny --seconds ${simulationSeconds}`,
    'sim/mutations': program('sim/mutation-main.js'),
    ...crashParts(),
    'chaos/kills': 'DAYBOOK_KILL_ROUNDS=20 TAP_TIMEOUT=1800 npm test -- test/chaos/kill-standalone.test.ts test/chaos/kill-bookie.test.ts',
    'chaos/power-cuts': program('chaos/power-cut-main.js'),
    'chaos/ledgers': `${chaos('ledger-chaos/main.js')} --seed ${seed}`,
    'chaos/brokers': chaos('broker-chaos-main.js'),
    'chaos/apache-bookies': `${chaos('broker-chaos-main.js')} --apache-bookies`,
    'chaos/client': chaos('client-chaos-main.js'),
    'chaos/geo': `${chaos('geo-chaos-main.js')} --partition-seconds 60`,
    'chaos/geo-three': `${program('chaos/geo-chaos-main.js')} --clusters 3 --seconds 120 --partition-seconds 45`,
    'chaos/java-clients': `${program('pulsar-clients/chaos-main.js')} ${chaosSeconds}`,
    'chaos/scalable-topics': `${program('pulsar-clients/scalable-main.js')} ${chaosSeconds}`,
    'chaos/service': chaos('service-soak-main.js'),
    'clients/go': `${program('pulsar-clients/main.js')} go go-http`,
    'clients/scalable-topics': program('pulsar-clients/scalable-main.js'),
    'clients/migration-small': program('pulsar-clients/migration-main.js'),
    'clients/migration': `${program('pulsar-clients/migration-main.js')} 1000000`,
    'clients/migration-stalled': `${program('pulsar-clients/migration-main.js')} 100000 --stalled`,
    'clients/migration-seeds': `${program('pulsar-clients/migration-seeds.js')} ${seed} 100`,
    'clients/integrations': program('pulsar-clients/integrations-main.js'),
    'clients/pulsar-admin': program('conformance/pulsar-admin/main.js'),
    'clients/go-admin': 'test/conformance/go-admin.sh',
    'clients/rest-fuzzer': 'test/conformance/schemathesis.sh 40',
    'clients/pulsar-broker': program('bookkeeper/pulsar-main.js'),
    'storage/apache-bookies': `${program('bookkeeper/bookies-main.js')} --long`,
    ...Object.fromEntries(
      ['plain', 'partitioned', 'scalable'].map((shape) => [
        `shapes/${shape}`,
        `${program('shapes/main.js')} --shape ${shape} --from ${seed} --seeds 400`,
      ]),
    ),
    'differential/metrics': program('differential/metrics.js'),
    'differential/live': `${program('differential/main.js')} --seeds 2001-2150`,
    compose: 'test/compose/run.sh',
    ...(await kubernetesParts()),
  };
}
