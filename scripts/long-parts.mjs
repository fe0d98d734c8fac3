// The parts of `npm run test:long`. Each is a shell command that exits with 0 if it passes.
import { pathToFileURL } from 'node:url';
import { root } from './steps.mjs';

const program = (path) => `node test/dist/${path}`;
const rowsPerPart = 6;

const sampledCrashTests = [
  'bookie-checkpoints',
  'bookie-crash',
  'bookie-directories-crash',
  'bookie-full-disk',
  'garbage-crash',
  'journal-bypass',
  'storage/flush-loop',
  'storage/ledger-map',
  'storage/scrubber',
];

async function kubernetesParts() {
  const { rows } = await import(pathToFileURL(`${root}/test/dist/kubernetes/rows.js`).href);
  const numbers = [...rows.keys()];
  const parts = {};
  while (numbers.length > 0) {
    const part = numbers.splice(0, rowsPerPart);
    parts[`kubernetes/${part[0]}-${part.at(-1)}`] = `test/kubernetes/run.sh ${part.join(' ')}`;
  }
  return parts;
}

/** Maps each part's name to its command. `seed` chooses the random inputs. The build must be current. */
export async function longParts(seed) {
  const worlds = ['ledger', 'bookie', 'cluster', 'rollback', 'broker', 'transactions', 'geo', 'scalable'];
  return {
    'properties/unit': `TEST_SEED=${seed} npm run --silent test:unit`,
    ...Object.fromEntries(worlds.map((world) => [`sim/${world}`, `${program('sim/main.js')} --world ${world} --from ${seed} --seeds 1000 --jobs 2`])),
    'sim/tiny': `${program('sim/main.js')} --world tiny --seconds 600`,
    'sim/mutations': program('sim/mutation-main.js'),
    ...Object.fromEntries(
      sampledCrashTests.map((name) => [`crash/${name}`, `CRASH_STEP=1 TAP_TIMEOUT=7200 npm test -- packages/bookie/src/${name}.test.ts`]),
    ),
    'chaos/short': 'DAYBOOK_KILL_ROUNDS=20 TAP_TIMEOUT=1800 npm test -- --level slow',
    'chaos/ledgers': `${program('chaos/ledger-chaos/main.js')} --seed ${seed}`,
    'chaos/brokers': program('chaos/broker-chaos-main.js'),
    'chaos/apache-bookies': `${program('chaos/broker-chaos-main.js')} --apache-bookies`,
    'chaos/client': program('chaos/client-chaos-main.js'),
    'chaos/geo': program('chaos/geo-chaos-main.js'),
    'chaos/geo-three': `${program('chaos/geo-chaos-main.js')} --clusters 3 --seconds 120 --partition-seconds 45`,
    'chaos/java-clients': program('pulsar-clients/chaos-main.js'),
    'chaos/scalable-topics': `${program('pulsar-clients/scalable-main.js')} 600`,
    'chaos/service': program('chaos/service-soak-main.js'),
    'clients/pulsar': program('pulsar-clients/main.js'),
    'clients/migration': `${program('pulsar-clients/migration-main.js')} 1000000`,
    'clients/migration-stalled': `${program('pulsar-clients/migration-main.js')} 100000 --stalled`,
    'clients/migration-seeds': `${program('pulsar-clients/migration-seeds.js')} ${seed} 200`,
    'clients/integrations': program('pulsar-clients/integrations-main.js'),
    'clients/pulsar-admin': program('conformance/pulsar-admin/main.js'),
    'clients/go-admin': 'test/conformance/go-admin.sh',
    'clients/rest-fuzzer': 'test/conformance/schemathesis.sh',
    'clients/bookkeeper': program('bookkeeper/clients-main.js'),
    'clients/pulsar-broker': program('bookkeeper/pulsar-main.js'),
    'storage/apache-bookies': `${program('bookkeeper/bookies-main.js')} --long`,
    'storage/s3': program('object-storage/main.js'),
    'differential/recorded': program('differential/main.js'),
    'differential/metrics': program('differential/metrics.js'),
    'differential/replication': program('differential/replication.js'),
    'differential/live': `${program('differential/main.js')} --seeds 2001-2400`,
    'kubernetes/lint': 'test/kubernetes/lint-chart.sh',
    ...(await kubernetesParts()),
  };
}
