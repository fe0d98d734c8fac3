// Level: integration, own-process

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { root } from '../../root.ts';
import { allChecks } from './checks.ts';
import { uncalledFeatures } from './client-features.ts';
import { combinationsIn, coverageReport } from './coverage.ts';
import { programOf } from './generate.ts';
import { kinds } from './kinds.ts';
import { knownFailures } from './known/index.ts';
import { parseProgram } from './parse-program.ts';
import { programOption } from './report.ts';
import { shrunk } from './shrink.ts';

const plain = (text) =>
  text
    .replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')
    .replaceAll(/\*\*|[[\]]/g, '')
    .replaceAll(/\s+/g, ' ');

t.test('each check quotes a user page', async (t) => {
  const isQuoted = ({ page, sentence }) =>
    !page.startsWith('internals') && plain(readFileSync(join(root, 'docs', page), 'utf8')).includes(plain(sentence));
  t.same(
    allChecks.filter((check) => !isQuoted(check)),
    [],
  );
});

t.test('checks and kinds of steps have unique names, and known failures name a check', async (t) => {
  const ids = allChecks.map(({ id }) => id);
  for (const names of [ids, kinds.map(({ name }) => name)])
    t.same(
      names.filter((name, index) => names.indexOf(name) < index),
      [],
    );
  t.same(
    knownFailures.filter(({ check }) => !ids.includes(check)),
    [],
  );
});

t.test('the model imports only types from the product', async (t) => {
  const folder = join(root, 'test/sim/application');
  const files = readdirSync(folder, { recursive: true }).filter((name) => /^(model|steps)\/.*\.ts$/.test(name));
  t.same(
    files.filter((name) => /^import (?!type)[^;]*'@daybook\//m.test(readFileSync(join(folder, name), 'utf8'))),
    [],
  );
});

t.test('the world calls every feature that the client exports', async (t) => {
  t.same(uncalledFeatures(root), []);
});

t.test('a program shrinks to the steps that its failure needs', async (t) => {
  const program = programOf(1);
  const needed = [program.steps[2].args, program.steps[6].args];
  const { steps, shapes } = await shrunk(program, async ({ steps }) => needed.every((one) => steps.some(({ args }) => args === one)));
  t.same(
    steps.map(({ args }) => args),
    needed,
  );
  t.same(shapes, { acme: 'plain', beta: 'plain' });
});

t.test('the coverage names the combinations that were not reached', async (t) => {
  const steps = ['send', 'unload'].map((kind) => ({ kind, afterMs: 0, args: { tenant: 'acme' } }));
  const [head, ...lines] = coverageReport(new Set(combinationsIn({ shapes: { acme: 'plain' }, steps })), true);
  t.match(head, /^1 of \d+ combinations/);
  t.match(
    lines.find((line) => line.startsWith('  send:')),
    /kill-broker, .*unload \(partitioned, scalable\)/,
  );
});

t.test('a printed program can be read again, and a wrong one is refused with its cause', async (t) => {
  for (let seed = 1; seed <= 300; seed++) {
    const [, text] = programOption(programOf(seed)).split("'");
    if (JSON.stringify(parseProgram(text)) !== JSON.stringify(programOf(seed))) t.fail(`seed ${seed}`);
  }
  const withStep = (step) => () => parseProgram(JSON.stringify({ ...programOf(1), steps: [{ kind: 'consume', afterMs: 0, args: {}, ...step }] }));
  t.throws(withStep({ kind: 'nope' }), /no such kind/);
  t.throws(withStep({ args: { variant: 'nope' } }), /no such variant/);
  t.throws(withStep({ args: { tenant: 'zed' } }), /tenant/);
  t.throws(() => parseProgram('{}'), /brokersCount/);
});
