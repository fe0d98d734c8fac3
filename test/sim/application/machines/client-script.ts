import { build, type Plugin } from 'esbuild';

const socketOfDevice: Plugin = {
  name: 'the WebSocket of the device',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^ws$/ }, ({ path }) => ({ path, namespace: 'device' }));
    onLoad({ filter: /./, namespace: 'device' }, () => ({ contents: 'export const WebSocket = globalThis.NodeWebSocket;' }));
  },
};

const { outputFiles } = await build({
  stdin: { contents: "export * from '@daybook/client'; export * from '@daybook/client/tokens';", resolveDir: import.meta.dirname },
  plugins: [socketOfDevice],
  bundle: true,
  write: false,
  platform: 'neutral',
  format: 'iife',
  globalName: 'library',
  keepNames: true,
  logLevel: 'warning',
});

/** The client library as a script that declares `library`. The bundle has no esbuild, so scripts/bundle.mjs replaces this module with its result. */
export const clientScript: string = outputFiles[0]?.text ?? '';
