// Wraps the built client library in a function whose parameter replaces its globals. The world `application` calls that once for each
// device, which so gets a library of its own, with its own timers, clock and network.
import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { root } from './steps.mjs';

const file = join(root, 'test/dist/sim/application/machines/load-client.mjs');
const modifiedMs = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
const globals = 'setTimeout, clearTimeout, performance, Date, Math, crypto, fetch, console';

const socketOfDevice = {
  name: 'the WebSocket of the device',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^ws$/ }, ({ path }) => ({ path, namespace: 'device' }));
    onLoad({ filter: /./, namespace: 'device' }, () => ({ contents: 'export const WebSocket = globalThis.NodeWebSocket;' }));
  },
};

if (modifiedMs(file) <= Math.max(modifiedMs(join(root, 'packages/client/dist/.tsbuildinfo')), modifiedMs(new URL(import.meta.url)))) {
  const contents = "export * from './index.js'; export * from './base/tokens.js';";
  const stdin = { contents, resolveDir: join(root, 'packages/client/dist') };
  const options = { bundle: true, write: false, format: 'iife', globalName: 'library', keepNames: true, logLevel: 'warning' };
  const { outputFiles } = await build({ ...options, stdin, plugins: [socketOfDevice] });
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `export function loadClient(globalThis) {\nconst { ${globals} } = globalThis;\n${outputFiles[0].text}\nreturn library;\n}\n`);
}
