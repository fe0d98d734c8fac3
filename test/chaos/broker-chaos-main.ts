// node test/chaos/broker-chaos-main.ts [--seconds 600] [--fault-every 20] [--apache-bookies]
import { parseArgs } from 'node:util';
import { ApacheCluster } from '../bookkeeper/apache-cluster.ts';
import { brokerChaos } from './broker-chaos.ts';

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '600' }, 'fault-every': { type: 'string', default: '20' }, 'apache-bookies': { type: 'boolean' } },
});
const log = (line: string) => console.log(`${new Date().toISOString()} ${line}`);
const result = await brokerChaos({
  seconds: Number(values.seconds),
  faultEverySeconds: Number(values['fault-every']),
  log,
  ...(values['apache-bookies'] && { cluster: new ApacheCluster(log) }),
});
for (const problem of result.problems) console.log(`PROBLEM ${problem}`);
console.log(
  `${result.killsCount} kills, ${result.acknowledged} messages acknowledged, all of them consumed ${result.settledMs} ms after the end, ${result.problems.length} problems`,
);
process.exitCode = result.problems.length === 0 ? 0 : 1;
