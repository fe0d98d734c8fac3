// Installs, builds, lints and runs tests. The last line is `N passed, N failed`, and the exit code is 1 after a failure.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { runTestFiles } from './run-test-files.mjs';
import { build, checkTypes, install, requireSupportedSystem, root, run } from './steps.mjs';
import { groupsOf, secondsOf } from './test-groups.ts';
import { levelOf, needsOwnProcess, runsAlone } from './test-levels.mjs';
import { isSlow, recordTimes } from './test-times.ts';
import { installZooKeeper } from './zookeeper.mjs';

const isOrdinary = (file) => levelOf(file) !== 'long' && !runsAlone(file);

/** The first four select each file once. */
const selections = {
  quick: (file) => isOrdinary(file) && !isSlow(file),
  slow: (file) => isOrdinary(file) && isSlow(file),
  alone: (file) => levelOf(file) !== 'long' && runsAlone(file),
  long: (file) => levelOf(file) === 'long',
  unit: (file) => levelOf(file) === 'unit',
  seeded: (file) => isOrdinary(file) && /TEST_SEED|'fast-check'|crashPoints\(/.test(readFileSync(join(root, file), 'utf8')),
};

const usage = `npm test [-- OPTIONS] [FILE or DIRECTORY ...]
  Without options or paths, it runs the types, the lint and the quick files. With paths, it runs all tests under them.
  --only NAME          ${Object.keys(selections).join(', ')}; repeatable
  --jobs N             processes side by side (default: one more than the cores, at most 8)
  --repeat N           runs the tests N times
  --record             records the files' times in test/slow-files.json
  --without-zookeeper  skips the tests that need ZooKeeper`;

function refuse(problem) {
  console.error(`${problem}\n\n${usage}`);
  process.exit(2);
}

function readOptions() {
  const count = (name, text) => (/^[1-9]\d*$/.test(text) ? Number(text) : refuse(`--${name} takes a whole number from 1, not "${text}".`));
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        only: { type: 'string', multiple: true },
        jobs: { type: 'string', default: String(Math.min(8, availableParallelism() + 1)) },
        repeat: { type: 'string', default: '1' },
        record: { type: 'boolean' },
        'without-zookeeper': { type: 'boolean' },
      },
    });
    for (const name of values.only ?? []) if (!Object.hasOwn(selections, name)) refuse(`There is no selection "${name}".`);
    return {
      paths: positionals,
      only: values.only ?? (positionals.length > 0 ? Object.keys(selections) : ['quick']),
      isComplete: values.only === undefined && positionals.length === 0,
      jobs: count('jobs', values.jobs),
      repeat: count('repeat', values.repeat),
      isRecorded: values.record === true,
      isWithoutZooKeeper: values['without-zookeeper'] === true,
    };
  } catch (error) {
    return refuse(error.message);
  }
}

function testFilesAt(path) {
  if (!existsSync(join(root, path))) return [];
  if (!statSync(join(root, path)).isDirectory()) return path.endsWith('.test.ts') ? [path] : [];
  const names = readdirSync(join(root, path)).filter((name) => !/^(\.|(node_modules|dist|fixtures)$)/.test(name));
  return names.sort().flatMap((name) => testFilesAt(join(path, name)));
}

function chosenFiles({ paths, only }) {
  const found = (paths.length > 0 ? paths : [root]).flatMap((path) => {
    const files = testFilesAt(relative(root, resolve(process.env.INIT_CWD ?? '.', path)));
    return files.length > 0 ? files : refuse(`There are no tests at ${path}.`);
  });
  const files = [...new Set(found)].filter((file) => only.some((name) => selections[name](file)));
  return files.length > 0 ? files : refuse(`There are no ${only.join(' or ')} tests at these paths.`);
}

const total = { passed: 0, failed: 0 };
const skips = new Set();
const failedFiles = [];
const measuredSeconds = new Map();

function end() {
  for (const skip of skips) console.log(`SKIPPED ${skip}`);
  if (failedFiles.length > 0) console.log(`Failures in ${failedFiles.join(' ')}`);
  console.log(`${total.passed} passed, ${total.failed} failed`);
  process.exit(total.failed === 0 ? 0 : 1);
}

async function step(name, exitCode) {
  const isOk = (await exitCode) === 0;
  total[isOk ? 'passed' : 'failed']++;
  if (!isOk) console.log(`FAILED ${name}`);
  return isOk;
}

function onResult({ file, passed, failed, skips: skipped, details, ms }) {
  total.passed += passed;
  total.failed += failed;
  if (failed > 0) failedFiles.push(file);
  else if (skipped.length === 0 && isOrdinary(file)) measuredSeconds.set(file, ms / 1000);
  for (const skip of skipped) skips.add(`${file}: ${skip}`);
  const counts = skipped.length > 0 ? `${passed} passed, ${skipped.length} skipped` : `${passed} passed`;
  console.log(`${failed === 0 ? 'ok    ' : 'FAILED'} ${file} (${counts}, ${(ms / 1000).toFixed(1)} s)`);
  for (const line of details) console.log(`    ${line}`);
}

async function runGroups(groups, jobs) {
  const work = async () => {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      while (group.length > 0) group = await runTestFiles(group, { isUnit: levelOf(group[0]) === 'unit', onResult });
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

/** The longest groups start first, so that short ones fill the cores at the end. */
async function runOnce(files, jobs) {
  const sharing = files.filter((file) => !runsAlone(file) && !needsOwnProcess(file));
  const groups = [
    ...Map.groupBy(sharing, levelOf)
      .entries()
      .flatMap(([level, ofLevel]) => (level === 'long' ? ofLevel.map((file) => [file]) : groupsOf(ofLevel, jobs))),
    ...files.filter(needsOwnProcess).map((file) => [file]),
  ];
  groups.sort((left, right) => secondsOf(right) - secondsOf(left));
  await runGroups(groups, jobs);
  for (const file of files.filter(runsAlone)) await runGroups([[file]], 1);
}

async function checkSource() {
  await step('types', checkTypes());
  await step('format and lint', run(join(root, 'node_modules/.bin/biome'), ['check', '--error-on-warnings', '.']));
}

requireSupportedSystem();
const options = readOptions();
const files = chosenFiles(options);
const startsProcesses = files.some((file) => levelOf(file) !== 'unit');
if (!(await step('install', install()))) end();
// The bundle starts several times faster than the source.
if (startsProcesses && !(await step('build', build()))) end();
if (startsProcesses) process.env.TEST_IS_BUILT = '1';
if (options.isWithoutZooKeeper || (startsProcesses && !(await installZooKeeper()))) process.env.DAYBOOK_WITHOUT_ZOOKEEPER = '1';
console.log(`Running ${files.length} test files ...`);
const checked = options.isComplete ? checkSource() : undefined;
for (let round = 0; round < options.repeat; round++) await runOnce(files, options.jobs);
await checked;
if (options.isRecorded) recordTimes(measuredSeconds);
end();
