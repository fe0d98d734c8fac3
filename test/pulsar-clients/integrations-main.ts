// node test/pulsar-clients/integrations-main.ts [Spring] [Flink] [Functions]
// Builds and runs the examples of docs/pulsar-clients.md#integrations against standalone, with the page's commands. Needs Maven.
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ChildProgram, DaybookProcess, temporaryFolder, until } from '../cluster/processes.ts';
import { codeBlocks } from '../docs/code-blocks.ts';
import { root } from '../root.ts';

/** By a word of the section's title: the lines that its commands print, or else its program. */
const expected: Readonly<Record<string, readonly string[]>> = {
  Spring: ['billed A-1: 1250'],
  Flink: ['/cart 1', '/cart 2', '/home 1'],
  Functions: ['alert: 31 degrees'],
};

const blocks = codeBlocks().filter(({ runBy }) => runBy === 'test/pulsar-clients/integrations-main.ts');
const blockOf = (section: string, wanted: string): string | undefined =>
  blocks.find(({ title, language }) => title.includes(section) && language === wanted)?.text;

async function runExample(section: string, folder: string, [httpUrl = '', binaryUrl = '']: readonly string[]): Promise<void> {
  mkdirSync(folder);
  const project = '<modelVersion>4.0.0</modelVersion><groupId>daybook</groupId><artifactId>example</artifactId><version>0</version>';
  writeFileSync(join(folder, 'pom.xml'), `<project>${project}<dependencies>${blockOf(section, 'xml')}</dependencies></project>`);
  const source = String(blockOf(section, 'java')).replace('http://127.0.0.1:8080', httpUrl).replace('pulsar://127.0.0.1:6650', binaryUrl);
  writeFileSync(join(folder, 'Main.java'), source);
  const environment = `export PATH="${root}/node_modules/.bin:$PATH" DAYBOOK_URL=${httpUrl} JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1`;
  // The last command replaces the shell, so that it can be stopped by the shell's pid.
  const run = (script: string): ChildProgram =>
    new ChildProgram('sh', ['-ec', `cd "${folder}"; ${environment}\n${script.trim().replace(/.*$/, 'exec $&')}`]);
  const commands = blockOf(section, 'sh');
  const shell = commands === undefined ? undefined : run(commands);
  const program = run(String(blockOf('Integrations', 'sh')));
  const missing = (): string[] => expected[section]?.filter((line) => !(shell ?? program).output.split('\n').includes(line)) ?? [];
  const hasFailed = (): boolean => !program.isRunning || shell?.isRunning === false;
  try {
    await until(`${section} has printed its results`, 600_000, () => missing().length === 0 || hasFailed()).catch(() => undefined);
    assert.deepEqual(missing(), [], `${program.output}\n${shell?.output ?? ''}`);
  } finally {
    await Promise.all([program.kill9(), shell?.kill9()]);
  }
}

const wanted = process.argv.slice(2);
const total = { passed: 0, failed: 0 };
const folder = temporaryFolder();
const standalone = new DaybookProcess(['standalone', '--port', '0', '--set', 'brokerServicePort=0', '--data', join(folder.path, 'data')]);
try {
  const urls = (): string[] | undefined => /is ready: (http:\S+) .*(pulsar:[^\s,]+)/.exec(standalone.output)?.slice(1);
  await until('standalone is ready', 60_000, () => urls() !== undefined);
  const found = urls() as string[];
  for (const section of wanted.length === 0 ? Object.keys(expected) : wanted) {
    const failure = await runExample(section, join(folder.path, section), found).catch((error: Error) => error);
    console.log(failure === undefined ? `PASS ${section}` : `FAIL ${section}\n${failure.message}`);
    total[failure === undefined ? 'passed' : 'failed']++;
  }
} finally {
  await standalone.stop();
  folder.remove();
}
console.log(`${total.passed} passed, ${total.failed} failed`);
process.exitCode = total.failed === 0 ? 0 : 1;
