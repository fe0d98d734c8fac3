import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { fixtures } from './releases.ts';
import { currentSurface, missingFrom, parseSurface } from './surface.ts';

const snapshot = parseSurface(readFileSync(join(fixtures, 'surface.txt'), 'utf8'));

t.setTimeout(180_000);
t.test('public surface: every documented export, option, flag, setting, route and metric → still there', async (t) => {
  const surface = await currentSurface();
  t.same(missingFrom(surface, snapshot), []);
  t.same(
    [...surface.keys()].filter((item) => item.startsWith('export ') && !snapshot.has(item)),
    [],
    'an export that the docs or examples show is a promise: add it with `record.ts surface`',
  );
});

t.test('public surface: a lost item, detail or value → reported; additions → accepted', async (t) => {
  const promised = parseSurface('metric a:\ncommand b: --c -d\nsetting e: 1..10\nsetting f: 1..10');
  const actual = parseSurface('command b: --c --new\nsetting e: 1..9\nsetting f: 0..Infinity\nmetric new:');
  t.same(missingFrom(actual, promised), ['metric a', 'command b: -d', 'setting e: 1..10']);
});
