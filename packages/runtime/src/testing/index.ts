// Helpers for the tests of all packages. Not public API.
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

export { freePort, reservePort } from '../real/free-port.ts';
export { requireBuild } from './require-build.ts';
export { TcpProxy } from './tcp-proxy.ts';

/** The `skip` option of a test that needs ZooKeeper. */
export const withoutZooKeeper: string | false = process.env.DAYBOOK_WITHOUT_ZOOKEEPER === '1' && 'needs ZooKeeper';

/** The headless shell comes first, because it needs half of the CPU. */
export const chromiumPath: string | undefined = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome']
  .map((name) => `/usr/bin/${name}`)
  .find(existsSync);

/** The `skip` option of a test that needs a browser. */
export const withoutChromium: string | false = chromiumPath === undefined && 'needs Chromium';

/** Polls in real time until `condition` holds, and resolves to the milliseconds that took. The limit is generous because machines may be busy. */
export async function until(condition: () => unknown, what = String(condition), limitMs = 60_000): Promise<number> {
  const startMs = performance.now();
  while (!(await condition())) {
    if (performance.now() - startMs > limitMs) throw new Error(`timed out after ${limitMs} ms waiting for: ${what}`);
    await sleep(10);
  }
  return performance.now() - startMs;
}
