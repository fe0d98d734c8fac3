// Installs, builds, lints and runs tests. The last line is `N passed, N failed`, and the exit code is 1 after a failure.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { runTestFiles } from './run-test-files.mjs';
import { build, checkTypes, install, requireSupportedSystem, root, run } from './steps.mjs';
import { levelOf, levels, needsOwnProcess, runsAlone } from './test-levels.mjs';
import { installZooKeeper } from './zookeeper.mjs';

const usage = `npm test [-- OPTIONS] [FILE or DIRECTORY ...]
  --level NAME         ${levels.join(', ')}; repeatable. Default: unit and integration, or all tests under the given paths.
  --jobs N             processes side by side (default: one more than the cores, at most 8)
  --repeat N           runs the tests N times
  --without-zookeeper  skips the tests that need ZooKeeper`;

/** The files of a level share a process in groups of this size. Loading and compiling the broker takes about 4 s of CPU. */
const groupSizes = { long: 1, slow: 3, integration: 16, unit: 48 };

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
        level: { type: 'string', multiple: true },
        jobs: { type: 'string', default: String(Math.min(8, availableParallelism() + 1)) },
        repeat: { type: 'string', default: '1' },
        'without-zookeeper': { type: 'boolean' },
      },
    });
    for (const level of values.level ?? []) if (!levels.includes(level)) refuse(`There is no level "${level}".`);
    return {
      paths: positionals,
      levels: values.level ?? (positionals.length > 0 ? levels : ['unit', 'integration']),
      isComplete: values.level === undefined && positionals.length === 0,
      jobs: count('jobs', values.jobs),
      repeat: count('repeat', values.repeat),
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

function chosenFiles({ paths, levels }) {
  const found = (paths.length > 0 ? paths : [root]).flatMap((path) => {
    const files = testFilesAt(relative(root, resolve(process.env.INIT_CWD ?? '.', path)));
    return files.length > 0 ? files : refuse(`There are no tests at ${path}.`);
  });
  const files = [...new Set(found)].filter((file) => levels.includes(levelOf(file)));
  return files.length > 0 ? files : refuse(`There are no ${levels.join(' or ')} tests at these paths.`);
}

const total = { passed: 0, failed: 0 };
const skips = new Set();
const failedFiles = [];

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

/** Other tests wait a lot, so they start first and unit tests fill the cores at the end. */
async function runOnce(files, jobs) {
  const groups = [];
  for (const [level, size] of Object.entries(groupSizes)) {
    const sharing = files.filter((file) => levelOf(file) === level && !runsAlone(file) && !needsOwnProcess(file));
    // A few files are spread over all processes.
    const groupSize = Math.min(size, Math.ceil(sharing.length / jobs));
    while (sharing.length > 0) groups.push(sharing.splice(0, groupSize));
  }
  await runGroups([...groups, ...files.filter(needsOwnProcess).map((file) => [file])], jobs);
  for (const file of files.filter(runsAlone)) await runGroups([[file]], 1);
}

requireSupportedSystem();
const options = readOptions();
const files = chosenFiles(options);
const startsProcesses = files.some((file) => levelOf(file) !== 'unit');
if (!(await step('install', install())) || (startsProcesses && !(await step('build', build())))) end();
if (options.isComplete) await step('types', checkTypes());
if (options.isComplete) await step('format and lint', run(join(root, 'node_modules/.bin/biome'), ['check', '--error-on-warnings', '.']));
if (options.isWithoutZooKeeper || (startsProcesses && !(await installZooKeeper()))) process.env.DAYBOOK_WITHOUT_ZOOKEEPER = '1';
console.log(`Running ${files.length} test files ...`);
for (let round = 0; round < options.repeat; round++) await runOnce(files, options.jobs);
end();
