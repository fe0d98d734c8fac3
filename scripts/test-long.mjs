// Runs the long suites part by part and prints one table. A second run repeats only the parts that have not passed on the same source.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { longParts } from './long-parts.mjs';
import { startGroup } from './process-group.mjs';
import { build, install, requireSupportedSystem, root } from './steps.mjs';

const usage = `npm run test:long [-- OPTIONS] [PART or GROUP ...]
  --list     prints the table without running anything
  --restart  also runs the parts that have passed`;

const partMsMax = 3 * 3_600_000;
const directory = join(root, 'node_modules/.cache/test-long');

function refuse(problem) {
  console.error(`${problem}\n\n${usage}`);
  process.exit(2);
}

function readOptions() {
  try {
    return parseArgs({ allowPositionals: true, options: { list: { type: 'boolean' }, restart: { type: 'boolean' } } });
  } catch (error) {
    return refuse(error.message);
  }
}

/** Covers every file that git tracks or would track, whether or not it is committed. */
function sourceHash() {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: root, encoding: 'utf8' });
  const hash = createHash('sha256');
  for (const path of listed.split('\0').sort()) {
    try {
      hash.update(readFileSync(join(root, path))).update(path);
    } catch (error) {
      if (!['ENOENT', 'EISDIR'].includes(error.code)) throw error;
    }
  }
  return hash.digest('hex').slice(0, 12);
}

async function runPart(name, command) {
  const log = join(directory, `${name.replaceAll('/', '-')}.log`);
  console.log(`${name}: ${command} > ${relative(root, log)}`);
  const startMs = performance.now();
  const output = openSync(log, 'w');
  // SIGTERM lets a suite take its cluster down.
  const { ended, stop } = startGroup('bash', ['-c', command], { cwd: root, stdio: ['ignore', output, output], stopSignal: 'SIGTERM' });
  const limits = [setTimeout(stop, partMsMax), setTimeout(() => stop('SIGKILL'), partMsMax + 60_000)];
  const exit = await ended;
  for (const limit of limits) clearTimeout(limit);
  closeSync(output);
  const text = readFileSync(log, 'utf8');
  // A later pass must not erase the evidence of a flaky part.
  if (exit !== 0) writeFileSync(log.replace(/log$/, 'failed.log'), text);
  const skip = /^SKIPPED .*/m.exec(text)?.[0];
  const passing = skip === undefined ? 'passed' : 'skipped';
  const summary = (exit === 0 ? skip : undefined) ?? text.trimEnd().split('\n').at(-1);
  return { outcome: exit === 0 ? passing : 'FAILED', seconds: Math.round((performance.now() - startMs) / 1000), summary };
}

requireSupportedSystem();
const { values, positionals } = readOptions();
if ((await install()) !== 0 || (await build()) !== 0) process.exit(1);
const hash = sourceHash();
const parts = await longParts(Number.parseInt(hash.slice(0, 7), 16));
const isIn = (name, wanted) => `${name}/`.startsWith(`${wanted}/`);
for (const wanted of positionals) if (!Object.keys(parts).some((name) => isIn(name, wanted))) refuse(`There is no part or group "${wanted}".`);
const names = Object.keys(parts).filter((name) => positionals.length === 0 || positionals.some((wanted) => isIn(name, wanted)));

mkdirSync(directory, { recursive: true });
const stateFile = join(directory, `${hash}.json`);
const readResults = () => (existsSync(stateFile) ? JSON.parse(readFileSync(stateFile, 'utf8')) : {});
const results = readResults();
for (const name of values.list ? [] : names) {
  // Another run may have finished parts meanwhile.
  results[name] = readResults()[name];
  if (results[name]?.outcome === 'passed' && !values.restart) {
    console.log(`${name}: passed earlier on this source`);
    continue;
  }
  results[name] = await runPart(name, parts[name]);
  writeFileSync(`${stateFile}.${process.pid}`, JSON.stringify({ ...readResults(), [name]: results[name] }));
  renameSync(`${stateFile}.${process.pid}`, stateFile);
}

const printRow = (name, outcome, seconds, summary) =>
  console.log(`${name.padEnd(32)} ${outcome.padEnd(8)} ${String(seconds).padStart(7)}  ${summary.slice(0, 100)}`.trimEnd());
printRow('PART', 'RESULT', 'SECONDS', 'SUMMARY');
for (const name of names) {
  const { outcome = 'not run', seconds = '', summary = '' } = results[name] ?? {};
  printRow(name, outcome, seconds, summary);
}
if (!values.list) {
  // A skipped part has not checked what it stands for, so it counts as failed.
  const passed = names.filter((name) => results[name].outcome === 'passed').length;
  console.log(`${passed} passed, ${names.length - passed} failed`);
  process.exitCode = passed === names.length ? 0 : 1;
}
