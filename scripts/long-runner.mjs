// Runs parts of `npm run test:long` within a time budget, and keeps the record of their results.
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { startGroup } from './process-group.mjs';
import { root } from './steps.mjs';

/**
 * @typedef {object} PartRecord
 * @property {string} [commit] The commit of the last pass, with `-dirty` if the tree had edits.
 * @property {string} [passedAt] The time of the last pass.
 * @property {number} [seconds] The duration of the last pass, or of a longer run that the budget interrupted.
 * @property {boolean} [isFailing] The part has failed since its last pass.
 */

/** @typedef {'passed' | 'FAILED' | 'unfinished'} Outcome */

/** Ends a hang. */
const partMsMax = 3_600_000;

/**
 * @param {string} file
 * @returns {Record<string, PartRecord>}
 */
export function readRecords(file) {
  try {
    return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};
  } catch (error) {
    throw new Error(`${file} cannot be read. After a merge conflict, keep either version. ${error.message}`);
  }
}

/**
 * Reads the file again, because another run may have written it.
 *
 * @param {string} file
 * @param {string} name
 * @param {(record: PartRecord) => PartRecord} change
 */
function updateRecord(file, name, change) {
  const records = readRecords(file);
  records[name] = change(records[name] ?? {});
  const sorted = Object.entries(records).sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(`${file}.${process.pid}`, `${JSON.stringify(Object.fromEntries(sorted), undefined, 2)}\n`);
  renameSync(`${file}.${process.pid}`, file);
}

/**
 * @param {string} command
 * @param {string} log
 * @param {number} budgetMs
 * @returns {Promise<{ outcome: Outcome, summary: string }>}
 */
async function runPart(command, log, budgetMs) {
  const output = openSync(log, 'w');
  // SIGTERM lets a suite take its cluster down.
  const { ended, stop } = startGroup('bash', ['-c', command], { cwd: root, stdio: ['ignore', output, output], stopSignal: 'SIGTERM' });
  const limitMs = Math.min(budgetMs, partMsMax);
  let isStopped = false;
  const interrupt = () => {
    isStopped = true;
    stop();
  };
  const timers = [setTimeout(interrupt, limitMs), setTimeout(() => stop('SIGKILL'), limitMs + 60_000)];
  const exit = await ended;
  for (const timer of timers) clearTimeout(timer);
  closeSync(output);
  if (isStopped && budgetMs < partMsMax) return { outcome: 'unfinished', summary: 'the budget ended' };
  const text = readFileSync(log, 'utf8');
  // A part that skips something has not checked what it stands for.
  const problem = isStopped ? `stopped after ${partMsMax / 60_000} minutes` : /^SKIPPED .*/m.exec(text)?.[0];
  const isPassed = exit === 0 && problem === undefined;
  // A later pass must not erase the evidence of a flaky part.
  if (!isPassed) writeFileSync(log.replace(/log$/, 'failed.log'), text);
  return { outcome: isPassed ? 'passed' : 'FAILED', summary: problem ?? text.trimEnd().split('\n').at(-1) };
}

/**
 * Runs the parts that have gone longest without passing first, and leaves out those that would not end within the budget.
 *
 * @param {Record<string, string>} parts The shell command of each part.
 * @param {{ budgetMs: number, recordFile: string, logDirectory: string, commit: string, print: (line: string) => void }} options
 * @returns {Promise<Map<string, Outcome>>} The outcome of each part that started.
 */
export async function runParts(parts, { budgetMs, recordFile, logDirectory, commit, print }) {
  mkdirSync(logDirectory, { recursive: true });
  const endMs = performance.now() + budgetMs;
  const records = readRecords(recordFile);
  const passedMs = (name) => (records[name]?.isFailing ? 0 : Date.parse(records[name]?.passedAt) || 0);
  const outcomes = new Map();
  for (const name of Object.keys(parts).sort((a, b) => passedMs(a) - passedMs(b))) {
    const startMs = performance.now();
    if (startMs + (records[name]?.seconds ?? 0) * 1000 >= endMs) continue;
    const log = join(logDirectory, `${name.replaceAll('/', '-')}.log`);
    print(`${name}: ${parts[name]} > ${relative(root, log)}`);
    const { outcome, summary } = await runPart(parts[name], log, endMs - startMs);
    const seconds = Math.ceil((performance.now() - startMs) / 1000);
    print(`${name}: ${outcome} after ${seconds} s (${summary.slice(0, 200)})`);
    outcomes.set(name, outcome);
    updateRecord(recordFile, name, (record) => {
      if (outcome === 'passed') return { commit, passedAt: new Date().toISOString(), seconds };
      return outcome === 'FAILED' ? { ...record, isFailing: true } : { ...record, seconds: Math.max(seconds, record.seconds ?? 0) };
    });
  }
  return outcomes;
}
