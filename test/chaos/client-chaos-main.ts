// node test/chaos/client-chaos-main.ts [--seconds 600] [--browser]
import { parseArgs } from 'node:util';
import { clientChaos } from './client-chaos.ts';

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '600' }, browser: { type: 'boolean', default: false } } });
const log = (line: string) => console.log(line);
const { problems, sentCount, faultsCount, longestMs, heapBytes } = await clientChaos({
  seconds: Number(values.seconds),
  isInBrowser: values.browser,
  log,
});
for (const problem of problems) console.log(`PROBLEM ${problem}`);
const heap = heapBytes.map((bytes) => (bytes / 1e6).toFixed(1)).join(' MB, then ');
console.log(`${faultsCount} faults, ${sentCount} messages, the slowest took ${longestMs} ms, a heap of ${heap} MB, ${problems.length} problems`);
process.exitCode = problems.length === 0 ? 0 : 1;
