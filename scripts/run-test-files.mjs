// Runs test files in one child process and reports the result of each.
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { startGroup } from './process-group.mjs';
import { root } from './steps.mjs';
import { TapReport } from './tap-report.mjs';

/** The limit of one file, unless it sets its own. */
const fileSeconds = Number(process.env.TAP_TIMEOUT) || 600;
/** A process without output for this long is killed. tap's own timer fires first, unless the event loop is blocked. */
const silenceMsMax = (fileSeconds + 20) * 1000;
const errorLinesMax = 40;
/** Node.js keeps the stripped and compiled modules here. */
const compileCache = join(root, 'node_modules/.cache/compiled');

/** Tests run much code briefly, on busy cores. Fewer collections and later optimization save CPU time. */
const nodeFlags = [
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--single-threaded-gc',
  '--invocation-count-for-maglev=2000',
  '--invocation-count-for-turbofan=30000',
];

/** Other `DAYBOOK_` variables would configure the servers under test. */
const inheritedVariables = ['DAYBOOK_JAVA', 'DAYBOOK_KILL_ROUNDS', 'DAYBOOK_ZOOKEEPER_CLASSPATH', 'DAYBOOK_WITHOUT_ZOOKEEPER'];

function testEnvironment() {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('DAYBOOK_') || inheritedVariables.includes(name));
  return { ...Object.fromEntries(inherited), TAP_TIMEOUT: String(fileSeconds), FORCE_COLOR: '0', NODE_COMPILE_CACHE: compileCache };
}

/** Calls `onResult` for each file that started, and resolves to the files that did not because the process ended early. */
export async function runTestFiles(files, { isUnit, onResult }) {
  const args = [...nodeFlags, join(root, 'scripts/test-process.mjs'), ...(isUnit ? ['--unit'] : []), ...files];
  const { child, ended, stop } = startGroup(process.execPath, args, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'], env: testEnvironment() });
  const waiting = [...files];
  const begin = () => ({ file: waiting.shift(), report: new TapReport(), errors: [], startMs: performance.now() });
  let current = begin();
  const finish = (problem) => {
    const { file, report, errors, startMs } = current;
    report.end(problem);
    const details = report.failed === 0 ? [] : [...report.details, ...(errors.length > 0 ? ['Standard error ended with:', ...errors] : [])];
    onResult({ file, passed: report.passed, failed: report.failed, skips: report.skips, details, ms: performance.now() - startMs });
  };

  let isLoading = true;
  let isHung = false;
  let hasFailed = false;
  const silence = setTimeout(() => {
    isHung = true;
    stop();
  }, silenceMsMax);
  createInterface({ input: child.stderr }).on('line', (line) => {
    silence.refresh();
    if (current.errors.push(line) > errorLinesMax) current.errors.shift();
  });
  createInterface({ input: child.stdout }).on('line', (line) => {
    silence.refresh();
    // The first file's time leaves out the loading, which the others profit from.
    if (isLoading && !line.startsWith('# File: ')) {
      isLoading = false;
      current.startMs = performance.now();
    }
    if (line !== `# File: ${waiting[0]}`) return current.report.read(line);
    hasFailed ||= current.report.failed > 0;
    finish();
    current = begin();
  });
  const exit = await ended;
  clearTimeout(silence);
  // tap exits with 1 after a failure in an earlier file too.
  const isExpected = exit === 0 || (exit === 1 && hasFailed);
  if (isHung) finish(`the process was killed after ${silenceMsMax / 1000} s without output`);
  else finish(isExpected ? undefined : `the process ended with ${exit}`);
  return waiting;
}
