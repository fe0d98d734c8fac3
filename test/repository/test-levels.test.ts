import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { root } from '../root.ts';

const { declarationIn } = await import(pathToFileURL(join(root, 'scripts/test-levels.mjs')).href);

t.test('a test is renamed or moved → it keeps the level that it declares', async (t) => {
  for (const path of ['packages/broker/src/a.test.ts', 'packages/cli/src/main.test.ts', 'test/chaos/b.test.ts'])
    t.strictSame(declarationIn(path, '// Level: long, alone\n'), { level: 'long', given: ['alone'] });
});

t.test("a test declares no level → it has its folder's, whatever its name", async (t) => {
  t.equal(declarationIn('packages/broker/src/simulation.test.ts', '').level, 'unit');
  t.equal(declarationIn('packages/cli/src/main.test.ts', '').level, 'integration');
});

t.test('a level is misspelt, or below the first line → refused with the file', async (t) => {
  for (const text of ['// Level: fast\n', '// Level: long, lonely\n', "import t from 'tap';\n// Level: long\n"])
    t.throws(() => declarationIn('a.test.ts', text), /^a.test.ts: the level goes on the first line/);
});
