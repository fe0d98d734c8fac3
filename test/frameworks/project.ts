import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { chromiumPath, requireBuild } from '@daybook/runtime/testing';
import { chromium, type Page } from 'playwright-core';
import type { Test } from 'tap';

requireBuild();

export const root: string = fileURLToPath(new URL('../../', import.meta.url));

/** What `roundTrip` in the fixtures returns. */
export const roundTripResult = 'ann: hello, 1 in the history, 0 in the backlog';

/** A copy of the fixtures, and a broker with tokens. */
export interface Project {
  readonly folder: string;
  /** Has `BROKER_URL`, and `BROKER_TOKEN` with a final newline. */
  readonly environment: NodeJS.ProcessEnv;
  /** Returns the output, or throws it. */
  run(command: string, words: readonly string[], more?: NodeJS.ProcessEnv): Promise<string>;
  /** Unpacks what `npm pack` makes of a folder of this repository into `node_modules`. */
  addPacked(path: string, name: string): Promise<void>;
  /** Opens a page in Chromium, and waits until its `output` has this text. An error of the page fails the test. */
  shows(t: Test, url: string, text: string): Promise<Page>;
}

export async function newProject(t: Test): Promise<Project> {
  const { base } = await frontEndUnderTest(t, { config: withTokens });
  const folder = mkdtempSync(join(tmpdir(), 'daybook-frameworks-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  cpSync(join(root, 'test/frameworks/fixtures'), folder, { recursive: true });
  const broker = { BROKER_URL: `http://${base}`, BROKER_TOKEN: `${await tokenOf('root')}\n` };
  const { NODE_OPTIONS: _options, ...inherited } = process.env;
  const environment = { ...inherited, ...broker, NO_COLOR: '1', NEXT_TELEMETRY_DISABLED: '1', DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
  const run: Project['run'] = async (command, words, more) => {
    const options = { cwd: folder, env: { ...environment, ...more }, timeout: 300_000 };
    const { stdout, stderr } = await promisify(execFile)(command, words, options).catch(({ message, stdout }) => {
      throw new Error(message + stdout);
    });
    return (stdout + stderr).trim();
  };
  const addPacked: Project['addPacked'] = async (path, name) => {
    const archive = await run('npm', ['pack', '--silent', '--ignore-scripts', join(root, path)]);
    mkdirSync(join(folder, 'node_modules', name), { recursive: true });
    await run('tar', ['-xzf', archive, '--strip-components=1', '-C', join('node_modules', name)]);
  };
  const shows: Project['shows'] = async (t, url, text) => {
    const browser = await chromium.launch({ executablePath: chromiumPath as string, args: ['--no-sandbox'] });
    t.teardown(() => browser.close());
    const page = await browser.newPage();
    page.on('pageerror', (error) => t.fail(String(error)));
    await page.goto(`${url}?${new URLSearchParams(broker)}`);
    const output = page.locator('output');
    await output
      .filter({ hasText: text })
      .waitFor({ timeout: 20_000 })
      .catch(() => {});
    t.same(await output.allTextContents(), [text]);
    return page;
  };
  return { folder, environment, run, addPacked, shows };
}

/** Serves a build's pages and scripts, and returns the address. */
export async function serve(t: Test, folder: string): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    const { pathname } = new URL(url, 'http://localhost');
    try {
      const body = readFileSync(join(folder, pathname));
      response.writeHead(200, { 'content-type': pathname.endsWith('.js') ? 'text/javascript' : 'text/html' }).end(body);
    } catch {
      response.writeHead(404).end();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
