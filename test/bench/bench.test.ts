// Level: long

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { root } from '../root.ts';
import { markdownOf, ratioTitle, sectionsIn, summaryOf, withSection } from './page.ts';
import { figureRows } from './section.ts';

const page = readFileSync(join(root, 'docs/benchmarks.md'), 'utf8');
const bench = (words: string): string =>
  execFileSync(process.execPath, [join(root, 'test/bench/main.ts'), ...words.split(' ')], { encoding: 'utf8', stdio: 'pipe', timeout: 120_000 });

t.test('each section replaces its own table and nothing else', async (t) => {
  const listed = /Sections: (.*)/.exec(bench('--help'))?.[1] ?? '';
  const sections = sectionsIn(page);
  t.same(
    sections.filter((name) => !listed.split(', ').includes(name)),
    [],
  );
  const updated = sections.reduce((text, name) => withSection(withSection(text, name, 'table:old'), name, `table:${name}`), page);
  t.same(updated.match(/(?<=table:)[\w-]+/g)?.sort(), sections.sort());
  t.same(updated.match(/^#.*/gm), page.match(/^#.*/gm));
});

t.test('a workload has its median, spread and CPU, and no figure where it did not run', async (t) => {
  const turns = [120, 90, 100].map((value) => ({ value, cpuUs: value / 10 }));
  t.same(
    figureRows('Consume', 'Messages/s', [turns, []]).map(({ cells }) => cells),
    [
      ['Consume', 'Messages/s', '100', ''],
      ['', 'Spread', '30%', ''],
      ['', 'Server µs each', '10', ''],
    ],
  );
});

t.test("the README's table has the CPU of the production cluster and the live application, and marks the losses", async (t) => {
  const production = [
    ['Workload', 'Figure', 'Daybook', 'Pulsar', ratioTitle],
    ['Batched 1 KiB', 'Messages/s', '1,000', '2,000', '0.50'],
    ['', 'Server µs each', '3', '2', '1.50'],
  ];
  const live = [
    ['Figure', 'Daybook', 'Centrifugo', 'Bare', '÷ Centrifugo'],
    ['A user joins, µs', '1', '2', '3', '0.50'],
    ['Rooms: p99, ms', '1', '2', '3', '0.50'],
  ];
  const half = withSection(withSection(page, 'live', ''), 'production', markdownOf({ caption: 'One turn', table: production }));
  t.equal(summaryOf(half), undefined);
  const lines = summaryOf(withSection(half, 'live', markdownOf({ caption: 'One turn', table: live })))?.split('\n');
  t.same(
    lines?.slice(2, -1).filter((line) => !line.startsWith('|**')),
    ['|Batched 1 KiB|3|2|**1.50** (worse)|', '|A user joins|1|2|0.50|'],
  );
  const readme = readFileSync(join(root, 'README.md'), 'utf8');
  const summary = summaryOf(page);
  t.ok(readme.includes(`<!--bench:summary-->\n\n${summary ?? ''}`), 'the README is up to date');
});

t.test('an option that cannot act is refused', async (t) => {
  t.throws(() => bench('java-standalone --warmup 0'), { status: 2, stderr: /^Unknown option '--warmup'/ });
  t.throws(() => bench('java-standalone --scale 2'), /--scale has no effect/);
  t.throws(() => bench('java-standalone --systems nats'), /"nats" is not one of daybook,pulsar,kafka/);
  t.throws(() => bench('shapes --systems daybook --rows none'), /--rows matches no workload of shapes/);
});

t.test('a small run prints figures', { skip: process.platform !== 'linux' && 'it reads /proc' }, async (t) => {
  const output = bench('shapes --systems daybook --rows ^1.producer --turns 1 --seconds 0.3 --warm-up 0.3 --print');
  t.match(output, /after warm-ups .*\(Daybook \d+ s, of which 1 of 1 ended at the time limit\)/);
  t.match(output, /\|1 producer, 1,000 in flight\|Messages\/s\|\d/);
});
