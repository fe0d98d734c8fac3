// npm start [-- options]: installs, builds and runs `daybook standalone`.
import { join } from 'node:path';
import { build, install, requireSupportedSystem, root, run } from './steps.mjs';

requireSupportedSystem();
for (const step of [install, build]) {
  const code = await step();
  if (code !== 0) process.exit(code);
}
const command = join(root, 'packages', 'cli', 'bin', 'daybook');
// Always SIGTERM: Ctrl-C also reaches the broker directly, and a second SIGINT would abort its graceful shutdown.
const onStart = (broker) => {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => broker.kill('SIGTERM'));
};
process.exit(await run(command, ['standalone', ...process.argv.slice(2)], { onStart }));
