// node scripts/build.mjs [--install]: builds what users install, as far as it has changed.
// With --install, it first installs the packages if the lock file has changed.
import { parseArgs } from 'node:util';
import { build, install, requireSupportedSystem } from './steps.mjs';

requireSupportedSystem();
const { values } = parseArgs({ options: { install: { type: 'boolean' } } });
if (values.install && (await install()) !== 0) process.exit(1);
process.exitCode = await build();
