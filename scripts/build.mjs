// Incremental build.
//   node scripts/build.mjs            type-checks and compiles the source, transpiles the tests
//   node scripts/build.mjs --all      also builds the console and the bundle (npm run build)
//   node scripts/build.mjs --product  builds only what the `daybook` command needs
//   --install                         first installs the packages, if the lock file has changed
import { parseArgs } from 'node:util';
import { build, buildProduct, compile, install } from './steps.mjs';

const { values } = parseArgs({ options: { all: { type: 'boolean' }, product: { type: 'boolean' }, install: { type: 'boolean' } } });
if (values.install && (await install()) !== 0) process.exit(1);
if (values.all) process.exitCode = await build();
else if (values.product) process.exitCode = await buildProduct();
else process.exitCode = await compile();
