import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import t from 'tap';
import { offloadRoundTrip, swappedTarget } from './offload-cases.ts';

t.test('the filesystem driver: offloaded topics are read in every way, and deleted', (t) => t.resolves(offloadRoundTrip({ folder: t.testdir() })));

t.test('an empty mount point: gets no ledgers until the commands of the manual accept it', (t) => {
  const page = readFileSync(new URL('../../docs/failures.md', import.meta.url), 'utf8');
  const commands = /run by test\/object-storage\/folder-offload\.test\.ts -->\n```sh\n([^`]+)```/.exec(page)?.[1] ?? 'exit 1';
  const accept = async (MARKER: string) => execFileSync('sh', ['-ec', commands], { env: { ...process.env, MARKER } });
  return t.resolves(swappedTarget({ folder: t.testdir() }, accept));
});
