// Makes what is installed as `daybook` (packages/cli/bundle): all of our packages and their libraries in few files, which need nothing else.
// Loading the modules one by one would also take most of a start.
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { cacheFile } from '../packages/cli/bin/code-cache.js';
import { bundleStampFile, isBundleCurrent, stampOf } from '../packages/cli/scripts/build-stamps.mjs';
import { licencesOf } from './licences.mjs';
import { root } from './steps.mjs';

const outdir = join(root, 'packages', 'cli', 'bundle');

/** A plug-in that changes the text of the source files whose paths match. */
const rewrite = (filter, change) => ({
  name: `rewrite ${filter}`,
  setup({ onLoad }) {
    onLoad({ filter }, async ({ path }) => {
      const source = readFileSync(path, 'utf8');
      const contents = await change(source, path);
      if (contents === source) throw new Error(`scripts/bundle.mjs finds nothing to change in ${path}.`);
      return { contents, loader: 'ts' };
    });
  },
});

const rewrites = [
  // These files load a library at its first use, in a way that esbuild does not follow.
  rewrite(/runtime\/src\/telemetry\/(log|metrics)\.ts$/, (source) =>
    source.replaceAll(/\b(?:load|createRequire\(import\.meta\.url\))\(('[^']+')\)/g, 'require($1)'),
  ),
  // These files name others, which have another place in the bundle.
  rewrite(/workers\/in-worker\.ts$/, (source) => source.replace('./worker-thread.ts', './worker-thread.js')),
  rewrite(/console\/src\/index\.ts$/, (source) => source.replace('../dist/site/', './site/')),
  rewrite(/machines\/client-script\.ts$/, async (_, path) => `export const clientScript = ${JSON.stringify((await import(path)).clientScript)};`),
];

const settings = {
  absWorkingDir: root,
  outdir,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node26',
  // ws takes it when somebody installed it.
  external: ['bufferutil'],
  // The default entry of jsonc-parser is UMD, whose imports esbuild cannot follow.
  alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js', semver: join(root, 'scripts', 'no-semver.mjs') },
  plugins: rewrites,
  banner: { js: "import { createRequire as createRequireOfBundle } from 'node:module';\nconst require = createRequireOfBundle(import.meta.url);" },
  // Half of what a start reads is white space and comments; lines stay short enough for the traces of errors.
  minifyWhitespace: true,
  lineLimit: 160,
  logLevel: 'warning',
};

function recordCodeCaches() {
  // With and without the flag of packages/cli/bin/daybook. The empty environment keeps the builder's settings out.
  for (const flags of [['--max-semi-space-size=8'], []]) {
    const data = mkdtempSync(join(tmpdir(), 'daybook-build-'));
    const options = { env: {}, timeout: 60_000, killSignal: 'SIGKILL' };
    const { status, stderr } = spawnSync(process.execPath, [...flags, join(root, 'scripts/code-cache.mjs'), data], options);
    rmSync(data, { recursive: true, force: true });
    if (status !== 0) console.warn(`No code cache was recorded, so \`daybook standalone\` will start more slowly.\n${stderr}`);
  }
}

// Running processes load parts of the bundle on demand, so an up-to-date bundle is left alone.
if (isBundleCurrent()) {
  // The bundle may come from another Node.js version or processor.
  if (!existsSync(cacheFile)) recordCodeCaches();
  process.exit(0);
}

// Taken first, so that a file which changes during the build leaves the bundle outdated. Only the build finds out which sources it uses.
const tools = ['package-lock.json', 'scripts/bundle.mjs', 'scripts/licences.mjs', 'scripts/no-semver.mjs', 'packages/console/dist/site/index.html'];
const candidates = [...tools, ...globSync(['packages/*/{package.json,src/**/*.*}', 'test/{*.ts,sim/**/*.*}'], { cwd: root })];
const stampsBefore = new Map(candidates.map((path) => [path, stampOf([path])]));

// Names of files contain hashes: what is left of earlier ones would only pile up.
rmSync(outdir, { recursive: true, force: true });
// Chunks, so that commands load only what they need.
const { metafile } = await build({
  ...settings,
  splitting: true,
  metafile: true,
  entryPoints: {
    index: 'packages/cli/src/index.ts',
    testing: 'packages/cli/src/test-broker/index.ts',
    // `daybook sim` starts the simulator as a program: no package depends on it.
    simulator: 'test/sim/main.ts',
    'worker-thread': 'packages/broker/src/common/workers/worker-thread.ts',
  },
});

/** Leaves out all other commands (packages/cli/bin/daybook.js). */
const onlyCommand = (file) => ({
  name: 'only one command',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\// }, ({ kind, importer, path }) => ({
      external: kind === 'dynamic-import' && importer.endsWith('cli/src/main.ts') && path !== file,
    }));
  },
});
const nothing = 'data:text/javascript,';
await build({
  ...settings,
  entryPoints: { admin: 'packages/cli/src/index.ts' },
  // It opens no WebSocket, and starts no processes, for which commander is prepared.
  alias: { ...settings.alias, ws: nothing, 'node:child_process': nothing },
  plugins: [...rewrites, onlyCommand('./commands/admin/command.ts')],
});

// A script's bytecode can be recorded after a start, with every function that ran (packages/cli/bin/code-cache.js).
await build({
  ...settings,
  entryPoints: { standalone: 'packages/cli/src/index.ts' },
  plugins: [...rewrites, onlyCommand('./commands/standalone.ts')],
  format: 'cjs',
  outExtension: { '.js': '.cjs' },
  supported: { 'dynamic-import': false },
  define: { 'import.meta.url': 'bundleUrl' },
  banner: { js: '(function (module, require, bundleUrl) {"use strict";' },
  footer: { js: '})' },
});
recordCodeCaches();
writeFileSync(join(outdir, 'LICENSES.txt'), licencesOf(Object.keys(metafile.inputs)));

// The console's files are looked for beside the code that serves them.
cpSync(join(root, 'packages', 'console', 'dist', 'site'), join(outdir, 'site'), { recursive: true });

const sources = Object.keys(metafile.inputs).filter((path) => !path.includes('node_modules/'));
const lines = [...new Set([...sources, ...tools])].map((path) => stampsBefore.get(path) ?? stampOf([path]));
writeFileSync(bundleStampFile, lines.join('\n'));
