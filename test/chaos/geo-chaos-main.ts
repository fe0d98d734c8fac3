// node test/chaos/geo-chaos-main.ts [--clusters 2] [--seconds 600] [--partition-seconds 120]
import { parseArgs } from 'node:util';
import { geoChaos } from './geo-chaos.ts';

const { values } = parseArgs({
  options: {
    clusters: { type: 'string', default: '2' },
    seconds: { type: 'string', default: '600' },
    'partition-seconds': { type: 'string', default: '120' },
  },
});
const { problems, ...measured } = await geoChaos({
  clustersCount: Number(values.clusters),
  seconds: Number(values.seconds),
  partitionSeconds: Number(values['partition-seconds']),
  log: (line) => console.log(`${Math.round(performance.now() / 1000)} s: ${line}`),
});
for (const problem of problems) console.log(`PROBLEM ${problem}`);
console.log(`${problems.length} problems: ${JSON.stringify(measured)}`);
process.exitCode = problems.length === 0 ? 0 : 1;
