// Incremental build.
//   node scripts/build.mjs            type-checks and compiles the source, transpiles the tests
//   node scripts/build.mjs --all      also builds the console and the bundle (npm run build)
//   node scripts/build.mjs --product  builds only what the `daybook` command needs
import { parseArgs } from 'node:util';
import { build, buildProduct, compile } from './steps.mjs';

const { values } = parseArgs({ options: { all: { type: 'boolean' }, product: { type: 'boolean' } } });
if (values.all) process.exitCode = await build();
else if (values.product) process.exitCode = await buildProduct();
else process.exitCode = await compile();
