import { createServer, type Server } from 'node:http';
import { build } from 'esbuild';

const html = '<!doctype html><html lang="en"><meta charset="utf-8"><title>Chat</title><main></main><script type="module" src="/page.js"></script>';

/** Bundles and serves the page, which talks to the broker itself. For sign-in and tokens, see docs/browser.md. */
export async function chatServer(brokerUrl: string): Promise<Server> {
  const { outputFiles } = await build({
    absWorkingDir: import.meta.dirname,
    entryPoints: ['page.jsx'],
    bundle: true,
    write: false,
    format: 'esm',
    jsx: 'automatic',
    define: { BROKER_URL: JSON.stringify(brokerUrl) },
    // This repository has several copies of React, and the hooks must use the page's.
    alias: { react: 'react' },
  });
  return createServer(({ url }, response) => {
    const [type, body] = url === '/page.js' ? ['text/javascript', outputFiles[0]?.contents] : ['text/html', html];
    response.writeHead(200, { 'content-type': type }).end(body);
  });
}
