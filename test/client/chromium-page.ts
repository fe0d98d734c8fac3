import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { chromiumPath } from '@daybook/runtime/testing';
import { build } from 'esbuild';
import { chromium, type Page } from 'playwright-core';

/** An empty web page in which what a module exports is there as `daybook`. The module is named as in an import of a test. */
export async function openPage(module: string): Promise<{ page: Page; close(): Promise<void> }> {
  const { outputFiles } = await build({
    stdin: { contents: `export * from '${module}';`, resolveDir: fileURLToPath(new URL('.', import.meta.url)) },
    bundle: true,
    write: false,
    platform: 'browser',
    format: 'iife',
    globalName: 'daybook',
  });
  const server = createServer((_request, response) => {
    response.setHeader('content-type', 'text/html');
    response.end(`<!doctype html><script>${outputFiles[0]?.text.replaceAll('</script', '<\\/script')}</script>`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const browser = await chromium.launch({ executablePath: chromiumPath as string, args: ['--no-sandbox'] });
  const close = async () => {
    await browser.close();
    server.close();
  };
  const page = await browser.newPage();
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  return { page, close };
}
