// Records what a release promises. See docs/internals/stored-formats.md.
//   node test/dist/compatibility/record.js surface [CHECKOUT]   adds the surface of a built checkout to the snapshot
//   node test/dist/compatibility/record.js data VERSION         stores a data folder that this release has written
//   node test/dist/compatibility/record.js backup CHECKOUT      stores backups and an export that a built checkout has written
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Client } from '@daybook/client';
import { buildRelease, currentRoot, fixtures, scratchFolder, startStandalone } from './releases.js';
import { recordBackup } from './sample-backup.js';
import { readContents, writeSampleData } from './sample-data.js';
import { formatSurface, parseSurface, surfaceOf, union } from './surface.js';

async function recordSurface(root: string): Promise<void> {
  const file = join(fixtures, 'surface.txt');
  writeFileSync(file, formatSurface(union([...parseSurface(readFileSync(file, 'utf8')), ...(await surfaceOf(root))])));
}

async function recordData(release: string): Promise<void> {
  const root = await buildRelease(release);
  // A release may need packages that this checkout has dropped.
  execFileSync('npm', ['install', '--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: root, timeout: 600_000 });
  const data = scratchFolder();
  await writeSampleData(release, root, data);
  execFileSync('tar', ['-czf', join(fixtures, `${release}.tar.gz`), '-C', data, '.']);
  const { url, program } = await startStandalone(root, data);
  writeFileSync(join(fixtures, `${release}.json`), `${JSON.stringify(await readContents(new Client(url)), undefined, 2)}\n`);
  await program.kill9();
}

const [what, argument] = process.argv.slice(2);
if (what === 'surface') await recordSurface(resolve(argument ?? currentRoot));
else if (what === 'data' && argument !== undefined) await recordData(argument);
else if (what === 'backup' && argument !== undefined) await recordBackup(resolve(argument));
else throw new Error('usage: record.js surface [CHECKOUT] | data VERSION | backup CHECKOUT');
