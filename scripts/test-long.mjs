// Runs the long suites part by part and prints one table.
import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { longParts } from './long-parts.mjs';
import { readRecords, runParts } from './long-runner.mjs';
import { build, install, requireSupportedSystem, root } from './steps.mjs';

const usage = `npm run test:long [-- OPTIONS] [PART or GROUP ...]
  --minutes N  stops after N minutes, having run the parts that have gone longest without passing
  --seed N     chooses the random inputs (default: a new seed)
  --list       prints the table without running anything`;

const recordPath = 'test/long-results.json';

function refuse(problem) {
  console.error(`${problem}\n\n${usage}`);
  process.exit(2);
}

function readOptions() {
  const count = (name, text) => (/^[1-9]\d{0,8}$/.test(text) ? Number(text) : refuse(`--${name} takes a whole number from 1, not "${text}".`));
  try {
    // Every run repeats the parts that have passed, which is what --restart asks for.
    const options = { minutes: { type: 'string' }, seed: { type: 'string' }, list: { type: 'boolean' }, restart: { type: 'boolean' } };
    const { values, positionals } = parseArgs({ allowPositionals: true, options });
    return {
      wanted: positionals,
      budgetMs: values.minutes === undefined ? Number.POSITIVE_INFINITY : count('minutes', values.minutes) * 60_000,
      seed: values.seed === undefined ? randomInt(1, 2 ** 28) : count('seed', values.seed),
      isList: values.list === true,
    };
  } catch (error) {
    return refuse(error.message);
  }
}

function currentCommit() {
  const git = (...words) => execFileSync('git', words, { cwd: root, encoding: 'utf8' }).trim();
  const isDirty = git('status', '--porcelain', '--', '.', `:!${recordPath}`) !== '';
  return `${git('rev-parse', '--short=8', 'HEAD')}${isDirty ? '-dirty' : ''}`;
}

function printTable(names, outcomes) {
  const records = readRecords(join(root, recordPath));
  const printRow = (name, outcome, commit, date, seconds) =>
    console.log(`${name.padEnd(32)} ${outcome.padEnd(11)} ${commit.padEnd(15)} ${date.padEnd(10)} ${String(seconds).padStart(7)}`.trimEnd());
  printRow('PART', 'RESULT', 'LAST PASS', 'DATE', 'SECONDS');
  for (const name of names) {
    const { commit = 'never', passedAt = '', seconds = '', isFailing } = records[name] ?? {};
    printRow(name, outcomes.get(name) ?? (isFailing ? 'failing' : '-'), commit, passedAt.slice(0, 10), seconds);
  }
}

if (process.argv.includes('--help')) {
  console.log(usage);
  process.exit(0);
}
requireSupportedSystem();
const { wanted, budgetMs, seed, isList } = readOptions();
if ((await install()) !== 0 || (await build()) !== 0) process.exit(1);
const allParts = Object.entries(await longParts(seed));
const isIn = (name, group) => `${name}/`.startsWith(`${group}/`);
for (const group of wanted) if (!allParts.some(([name]) => isIn(name, group))) refuse(`There is no part or group "${group}".`);
const parts = Object.fromEntries(allParts.filter(([name]) => wanted.length === 0 || wanted.some((group) => isIn(name, group))));
if (isList) {
  printTable(Object.keys(parts), new Map());
  process.exit(0);
}

console.log(`The seed is ${seed}.`);
const commit = currentCommit();
const files = { recordFile: join(root, recordPath), logDirectory: join(root, 'node_modules/.cache/test-long') };
const outcomes = await runParts(parts, { budgetMs: budgetMs - performance.now(), ...files, commit, print: console.log });
printTable(Object.keys(parts), outcomes);
const [passed, failed] = ['passed', 'FAILED'].map((outcome) => [...outcomes.values()].filter((other) => other === outcome).length);
if (passed + failed === 0) console.log('No part fits into the budget. Give it more minutes.');
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = passed > 0 && failed === 0 ? 0 : 1;
