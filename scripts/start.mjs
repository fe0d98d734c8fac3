// npm start [-- options]: installs, builds and runs `daybook standalone`.
import { join } from 'node:path';
import { buildProduct, install, requireNode20, root, run } from './steps.mjs';

requireNode20();
for (const step of [install, buildProduct]) {
  const code = await step();
  if (code !== 0) process.exit(code);
}
// Ctrl-C reaches the broker by itself, as everything that runs in a terminal; `kill` reaches only this process.
process.on('SIGINT', () => {});
const command = join(root, 'packages', 'cli', 'bin', 'daybook');
const onStart = (broker) => process.on('SIGTERM', () => broker.kill('SIGTERM'));
process.exit(await run(command, ['standalone', ...process.argv.slice(2)], { onStart }));
