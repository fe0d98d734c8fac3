// Makes what is installed as `daybook` (packages/cli/bundle): all of our packages and their libraries in few files, which need nothing else. Loading 670 modules one
// by one would also take half of a start. Part of `npm run build`; packages/cli/scripts/newest-build.mjs says when the built modules themselves are used.
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { cacheFile } from '../packages/cli/bin/code-cache.js';
import { licencesOf } from './licences.mjs';
import { root } from './steps.mjs';

const outdir = join(root, 'packages', 'cli', 'bundle');

/** Libraries that our sources load at their first use, in a way that esbuild does not follow. */
const loadedLate = {
  name: 'loaded late',
  setup({ onLoad }) {
    onLoad({ filter: /packages\/runtime\/dist\/telemetry\/(log|metrics)\.js$/ }, ({ path }) => {
      const source = readFileSync(path, 'utf8');
      const contents = source.replaceAll(/\b(?:load|createRequire\(import\.meta\.url\))\(('[^']+')\)/g, 'require($1)');
      if (contents === source) throw new Error(`${path} loads no library late any more: adapt scripts/bundle.mjs`);
      return { contents, loader: 'js' };
    });
  },
};

const settings = {
  absWorkingDir: root,
  outdir,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node20',
  // ws takes it when somebody installed it.
  external: ['bufferutil'],
  // The default entry of jsonc-parser is UMD, whose imports esbuild cannot follow.
  alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js', semver: join(root, 'scripts', 'no-semver.mjs') },
  plugins: [loadedLate],
  banner: { js: "import { createRequire as createRequireOfBundle } from 'node:module';\nconst require = createRequireOfBundle(import.meta.url);" },
  // Half of what a start reads is white space and comments; lines stay short enough for the traces of errors.
  minifyWhitespace: true,
  lineLimit: 160,
  logLevel: 'warning',
  // The client's bundle imports its own chunks only to fix their order.
  logOverride: { 'ignored-bare-import': 'silent' },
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
const modifiedMs = (path) => statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
const inputs = [
  'package-lock.json',
  'packages/console/dist/site/index.html',
  ...readdirSync(join(root, 'packages')).map((name) => `packages/${name}/dist/.tsbuildinfo`),
  ...['scripts', 'test/sim'].flatMap((folder) => readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name))),
];
if (inputs.every((path) => modifiedMs(path) < modifiedMs('packages/cli/bundle/site/index.html'))) {
  // The bundle may come from another Node.js version or processor.
  if (!existsSync(cacheFile)) recordCodeCaches();
  process.exit(0);
}

// Names of files contain hashes: what is left of earlier ones would only pile up.
rmSync(outdir, { recursive: true, force: true });
// Chunks, so that commands load only what they need.
const { metafile } = await build({
  ...settings,
  splitting: true,
  metafile: true,
  entryPoints: {
    index: 'packages/cli/dist/index.js',
    testing: 'packages/cli/dist/test-broker/index.js',
    // `daybook sim` starts the simulator as a program: no package depends on it.
    simulator: 'test/sim/main.ts',
    'worker-thread': 'packages/broker/dist/common/workers/worker-thread.js',
  },
});

/** Leaves out all other commands (packages/cli/bin/daybook.js). */
const onlyCommand = (file) => ({
  name: 'only one command',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\// }, ({ kind, importer, path }) => ({
      external: kind === 'dynamic-import' && importer.endsWith('cli/dist/main.js') && path !== file,
    }));
  },
});
const nothing = 'data:text/javascript,';
await build({
  ...settings,
  entryPoints: { admin: 'packages/cli/dist/index.js' },
  // It opens no WebSocket, and starts no processes, for which commander is prepared.
  alias: { ...settings.alias, ws: nothing, 'node:child_process': nothing },
  plugins: [loadedLate, onlyCommand('./commands/admin/command.js')],
});

// Node.js 20 caches the bytecode of scripts, but not of modules (packages/cli/bin/code-cache.js).
await build({
  ...settings,
  entryPoints: { standalone: 'packages/cli/dist/index.js' },
  plugins: [loadedLate, onlyCommand('./commands/standalone.js')],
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
