import { execFileSync } from 'node:child_process';
import t from 'tap';
import { parseSource } from './yaml-format.ts';

t.test('aliases that repeat a long text → refused beyond the limit, and read below it', async (t) => {
  const file = (count: number) => parseSource(`[&text ${'x'.repeat(100_000)}${', *text'.repeat(count)}]`, 'file');
  t.equal(file(100).data().length, 101);
  t.throws(() => file(1000).data(), /exceeds 50000000 characters/);
});

t.test('a file beyond a limit → refused with that limit, in a process that has too little memory for its tree', async (t) => {
  const files = {
    "'['.repeat(2 ** 20)": 'more than 500000 values',
    "'['.repeat(400_000)": 'line 1: the file exceeds 500 levels',
    "'a:\\n' + '- '.repeat(400_000)": 'line 2: the file exceeds 500 levels',
    "'- 1\\n'.repeat(2 ** 22)": 'more than 500000 values',
    "'[' + ','.repeat(2 ** 24)": 'more than 500000 values',
    "'\\n'.repeat(2 ** 24)": 'more than 3000000 words',
  };
  const script = `import { parseSource } from '${new URL('yaml-format.ts', import.meta.url)}';
    for (const text of [${Object.keys(files)}]) try { parseSource(text, 'file'); } catch (error) { console.log(error.message); }`;
  const output = execFileSync(process.execPath, ['--max-old-space-size=128', '--input-type=module', '-e', script], { encoding: 'utf8' });
  t.match(output.split('\n'), Object.values(files));
});

t.test('a file at the limit of levels → read', async (t) => {
  t.same(
    parseSource(`${'['.repeat(500)}1${']'.repeat(500)}`, 'file')
      .data()
      .flat(500),
    [1],
  );
});
