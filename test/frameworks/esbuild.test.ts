import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withoutChromium } from '@daybook/runtime/testing';
import { build } from 'esbuild';
import t from 'tap';
import { newProject, roundTripResult, serve } from './project.ts';

t.setTimeout(120_000);
const { folder, run, addPacked, shows } = await newProject(t);
await Promise.all([addPacked('packages/client', '@daybook/client'), addPacked('node_modules/ws', 'ws')]);
const common = { absWorkingDir: folder, bundle: true, minify: true, logLevel: 'error' } as const;
const forNode = { ...common, entryPoints: ['program.js'], platform: 'node' } as const;
await Promise.all([
  build({ ...forNode, format: 'esm', outfile: 'out/whole.mjs' }),
  build({ ...forNode, format: 'cjs', outfile: 'out/whole.cjs' }),
  build({ ...forNode, format: 'esm', splitting: true, outdir: 'out' }),
  build({ ...common, entryPoints: ['page.js'], format: 'esm', splitting: true, outdir: 'site' }),
]);
// A bundle is deployed without them.
rmSync(join(folder, 'node_modules'), { recursive: true });

for (const file of ['whole.cjs', 'whole.mjs', 'program.js']) {
  t.test(`esbuild for Node.js, ${file} → sends and reads`, async (t) => t.equal(await run(process.execPath, [`out/${file}`]), roundTripResult));
}

t.test('an ES module bundle in a Node.js without WebSocket → the error names the cause', async (t) => {
  writeFileSync(join(folder, 'out/old.mjs'), "delete globalThis.WebSocket; await import('./whole.mjs');");
  await t.rejects(run(process.execPath, ['out/old.mjs']), /the package ws does not load.*keep it out of the bundle.*BAD_ARGUMENT/s);
});

t.test('esbuild for a browser → sends and reads', { skip: withoutChromium }, async (t) => {
  writeFileSync(join(folder, 'site/index.html'), '<output></output><script type="module" src="page.js"></script>');
  await shows(t, `${await serve(t, join(folder, 'site'))}/index.html`, roundTripResult);
});
