import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { root } from '../docs/generated-docs.js';
import { markdownOf, ratioTitle, summaryOf, withSection } from './page.js';
import { figureRows } from './section.js';

const page = readFileSync(join(root, 'docs/benchmarks.md'), 'utf8');
const bench = (words: string): string =>
  execFileSync(process.execPath, [join(root, 'test/dist/bench/main.js'), ...words.split(' ')], { encoding: 'utf8', stdio: 'pipe', timeout: 120_000 });

t.test('each section replaces its own table and nothing else', async (t) => {
  const listed = /Sections: (.*)/.exec(bench('--help'))?.[1] ?? '';
  const sections = listed.replace(/^java/, 'java-standalone, java-cluster, java-production').split(', ');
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

t.test("the README's table comes from both java tables, and marks the losses", async (t) => {
  const table = [
    ['Workload', 'Figure', 'Daybook', 'Pulsar', ratioTitle, 'Kafka, flush'],
    ['Batched 1 KiB', 'Messages/s', '1,000', '2,000', '0.50', '500'],
    ['', 'Spread', '1%', '2%', '', '3%'],
    ['Batched 100 B', 'Messages/s', '4', '2', '2.00', '1'],
    ['Publish at 2,000/s', 'p99, ms', '1', '2', '0.50', '3'],
  ];
  const markdown = markdownOf('java', { caption: 'One turn', table });
  const half = withSection(withSection(page, 'java-cluster', ''), 'java-standalone', markdown);
  t.equal(summaryOf(half), undefined);
  const rows = ['|Batched 1 KiB|1,000/s|2,000/s|**0.50** (worse)|500/s||', '|Publish at 2,000/s, p99|1 ms|2 ms|0.50|3 ms||'];
  const lines = summaryOf(withSection(half, 'java-cluster', markdown))?.split('\n');
  t.same(lines?.slice(2, -1), ['|**Standalone**||||||', ...rows, '|**Three replicas**||||||', ...rows]);
  const readme = readFileSync(join(root, 'README.md'), 'utf8');
  const summary = summaryOf(page);
  t.ok(readme.includes(`<!--bench:summary-->\n\n${summary ?? ''}`), 'the README is up to date');
});

t.test('an option that cannot act is refused', async (t) => {
  t.throws(() => bench('java --warmup 0'), { status: 2, stderr: /^Unknown option '--warmup'/ });
  t.throws(() => bench('java --scale 2'), /--scale has no effect/);
  t.throws(() => bench('java --systems nats'), /"nats" is not one of daybook,pulsar,kafka/);
  t.throws(() => bench('java --rows holes'), /--rows matches no workload of java/);
});

t.test('a small run prints figures', { skip: process.platform !== 'linux' && 'it reads /proc' }, async (t) => {
  t.match(bench('growth --rows holes --scale 0.001 --print'), /\|1,000 acknowledgement holes: make\|\d/);
});
