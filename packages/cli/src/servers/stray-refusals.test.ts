import { spawnSync } from 'node:child_process';
import t from 'tap';

function rejectWith(error: string) {
  const program = `import { parseTopicName } from '@daybook/proto';
    import { surviveStrayRefusals } from './stray-refusals.ts';
    surviveStrayRefusals({ error: (_, text) => console.log(text) });
    (async () => { ${error} })();`;
  return spawnSync(process.execPath, ['--input-type=module', '--eval', program], { cwd: import.meta.dirname, encoding: 'utf8', timeout: 60_000 });
}

t.test('a rejection that nobody awaits → a refusal is logged, and anything else ends the process', async (t) => {
  t.match(rejectWith("parseTopicName('persistent://a b/c/d')"), { status: 0, stdout: /nothing awaited the refusal/ });
  const broken = rejectWith("throw new Error('a broken invariant')");
  t.not(broken.status, 0);
  t.match(broken.stderr, /Error: a broken invariant/);
});
