import { lstatSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { temporaryFolder } from '../testing/run-daybook.js';
import { backup, exportTo, importFrom } from './actions.js';
import { entry, site } from './testing/site.js';

t.test('a failed export leaves the previous file, and bad paths are named', async (t) => {
  const { url, publish } = await site(t);
  const options = { url, retryFor: 0, quiet: true };
  const folder = temporaryFolder(t);
  const file = join(folder, 'a.jsonl');
  await publish('a', [entry('kept')]);
  await exportTo('a', file, options);
  await t.rejects(exportTo('missing', file, options), { status: 404 });
  const link = join(temporaryFolder(t), 'link');
  symlinkSync(file, link);
  await exportTo('a', link, options);
  await t.rejects(exportTo('missing', link, options), { status: 404 });
  t.ok(lstatSync(link).isSymbolicLink());
  t.same(readdirSync(folder), ['a.jsonl']);
  t.match(readFileSync(file, 'utf8'), '"text":"kept"');
  await t.rejects(exportTo('a', join(folder, 'no/file'), options), /cannot write/);
  await t.rejects(importFrom('b', folder, options), { code: 'TEXT_UNREADABLE' });
  await t.rejects(backup('gs://bucket', options), { code: 'CLI_USAGE' });
});
