import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

/** Brings the console and the bundles up to date, for a test of what users install. `npm test` has built them already, and says so. */
export function requireBuild(): void {
  if (process.env.TEST_IS_BUILT === '1') return;
  execFileSync(process.execPath, [join(import.meta.dirname, '../../../../scripts/build.mjs')], {
    stdio: ['ignore', process.stderr, process.stderr],
    timeout: 600_000,
  });
  process.env.TEST_IS_BUILT = '1';
}
