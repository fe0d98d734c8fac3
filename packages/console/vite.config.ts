import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vite';

const inPackage = (path: string) => fileURLToPath(new URL(path, import.meta.url));

/** `npm run build` calls this. For work on the page: `npx vite packages/console/app -c packages/console/vite.config.ts`, with a broker on port 8080. */
export default defineConfig({
  root: inPackage('app'),
  // Relative, so that a reverse proxy can serve the console under any path prefix.
  base: './',
  publicDir: inPackage('app/public'),
  // Other packages of the workspace bring an older React, which libraries would find first.
  resolve: { dedupe: ['react', 'react-dom'], alias: { 'console-jsx': inPackage('app/ui') } },
  // See app/ui/jsx-runtime.ts.
  oxc: { jsx: { runtime: 'automatic', importSource: 'console-jsx', development: false } },
  build: {
    outDir: inPackage('dist/site'),
    emptyOutDir: true,
    target: 'es2022',
    modulePreload: { polyfill: false },
    assetsInlineLimit: 0,
    reportCompressedSize: false,
    chunkSizeWarningLimit: 700,
    // Libraries are marked for servers that render React: there is none here.
    rollupOptions: { onwarn: (warning, warn) => (warning.code === 'MODULE_LEVEL_DIRECTIVE' ? undefined : warn(warning)) },
  },
  server: {
    proxy: { '/admin': 'http://127.0.0.1:8080', '/console/': 'http://127.0.0.1:8080', '/ws': { target: 'ws://127.0.0.1:8080', ws: true } },
  },
});
