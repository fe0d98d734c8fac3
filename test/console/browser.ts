import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { chromiumPath, requireBuild } from '@daybook/runtime/testing';
import { type Browser, chromium, type Page } from 'playwright-core';

interface Test {
  teardown(end: () => unknown): void;
}

// Inside a test, the build would count against its time limit.
requireBuild();

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
/** A folder for screenshots of each layout. `npm run screenshots` takes those of the documentation. */
export const pictures = process.env.CONSOLE_PICTURES;

interface Look {
  readonly page: Page;
  /** What the page complained of. */
  readonly complaints: string[];
}

export async function look(t: Test, browser: Browser, options: Parameters<Browser['newContext']>[0] = {}): Promise<Look> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
  t.teardown(() => context.close());
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  const complaints: string[] = [];
  page.on('console', (message) => message.type() === 'error' && complaints.push(message.text()));
  page.on('pageerror', (error) => complaints.push(String(error)));
  return { page, complaints };
}

/** For everybody, however they see and whatever they press. The policy of the page lets nobody else's script in: this one comes as the browser's own. */
export async function violations(page: Page): Promise<string[]> {
  await page.evaluate(axe);
  return await page.evaluate(async () => {
    const { violations: found } = await (
      globalThis as unknown as { axe: { run(): Promise<{ violations: { id: string; nodes: { html: string; failureSummary: string }[] }[] }> } }
    ).axe.run();
    return found.map(({ id, nodes }) => `${id}: ${nodes.map(({ html, failureSummary }) => `${html.slice(0, 160)} ${failureSummary}`).join('\n')}`);
  });
}

export const layouts = {
  light: { colorScheme: 'light' },
  dark: { colorScheme: 'dark' },
  phone: { colorScheme: 'light', viewport: { width: 390, height: 800 } },
} as const;

export async function launchBrowser(t: Test): Promise<Browser> {
  const browser = await chromium.launch({
    executablePath: chromiumPath as string,
    args: ['--no-sandbox', '--no-proxy-server', '--host-resolver-rules=MAP tools.test 127.0.0.1'],
  });
  t.teardown(() => browser.close());
  return browser;
}
