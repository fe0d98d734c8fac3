// Helpers for the tests of all packages. Not public API.
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

export { freePort, reservePort } from '../real/free-port.ts';
export { TcpProxy } from './tcp-proxy.ts';

/** The `skip` option of a test that needs ZooKeeper. */
export const withoutZooKeeper: string | false = process.env.DAYBOOK_WITHOUT_ZOOKEEPER === '1' && 'needs ZooKeeper';

export const chromiumPath: string | undefined = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'].find(existsSync);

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
