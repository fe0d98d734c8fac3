import { parseArgs } from 'node:util';
import { DaybookProcess, temporaryFolder, until } from '../../cluster/processes.ts';
import { referencePulsarHome } from '../../cluster/pulsar-home.ts';
import { acceptedDifferences, accepts, type Difference, differencesOf, withoutChance } from './differences.ts';
import { type Answer, commands, filled, prepare, record, recordedAnswers } from './fixture.ts';
import { startRecorder } from './recorder.ts';
import { runShell } from './shell.ts';

/**
 * Runs the commands of fixtures/commands.txt through Pulsar's own pulsar-admin against a new `daybook standalone`, and compares what is printed with what a
 * real Pulsar answered (fixtures/answers.jsonl). Ends with an error when anything differs that fixtures/differences.json has no reason for.
 *   --pulsar FOLDER  a Pulsar 4.0.8 distribution with bin/pulsar-shell; by default PULSAR_HOME or a download. Needs Java 17.
 *   --record URL     asks a new Pulsar standalone instead, and writes its answers into the fixture
 */
const { values } = parseArgs({ options: { pulsar: { type: 'string' }, record: { type: 'string' } } });
const installation = values.pulsar ?? referencePulsarHome();

async function recordPulsar(installation: string, base: string): Promise<void> {
  const ledger = await prepare(base);
  const answers: Answer[] = commands().map((command) => ({ command, printed: '', calls: [] }));
  let current: Answer | undefined;
  const recorder = await startRecorder(base, (call) => {
    const plain = (text: string): string => withoutChance(text, ledger);
    current?.calls.push({
      ...call,
      path: plain(call.path),
      ...(call.body !== undefined && { body: plain(call.body) }),
      ...(call.answer !== undefined && { answer: plain(call.answer) }),
    });
  });
  const printed = await runShell(
    installation,
    recorder.url,
    answers.map(({ command }) => filled(command, ledger)),
    (index) => {
      current = answers[index];
    },
  );
  recorder.close();
  record(answers.map((answer, index) => ({ ...answer, printed: withoutChance(printed[index] as string, ledger) })));
  console.log(`${answers.length} answers recorded`);
}

function requireRecording(): void {
  if (
    commands().join() ===
    recordedAnswers()
      .map(({ command }) => command)
      .join()
  )
    return;
  console.error('commands.txt has changed since its answers were recorded: run this with --record first');
  process.exit(2);
}

async function askDaybook(installation: string): Promise<string[]> {
  const data = temporaryFolder();
  const standalone = new DaybookProcess(['standalone', '--port', '0', '--data', data.path]);
  try {
    const ready = (): string | undefined => /is ready: (http:\/\/\S+)/.exec(standalone.output)?.[1];
    await until('standalone is ready', 60_000, () => ready() !== undefined);
    const base = ready() as string;
    const ledger = await prepare(base);
    const script = commands().map((command) => filled(command, ledger));
    const printed = await runShell(installation, base, script, () => undefined);
    return printed.map((text) => withoutChance(text, ledger));
  } finally {
    await standalone.stop();
    data.remove();
  }
}

function compare(printed: readonly string[]): boolean {
  const recorded = recordedAnswers();
  const found: Difference[] = recorded.flatMap((answer, index) => differencesOf(answer.command, answer.printed, printed[index] as string));
  const accepted = acceptedDifferences();
  const unknown = found.filter((difference) => !accepted.some((each) => accepts(each, difference)));
  for (const { command, at, pulsar, daybook } of unknown) console.log(`${command}\n  ${at}\n    Pulsar:  ${pulsar}\n    Daybook: ${daybook}`);
  const unused = accepted.filter((each) => !each.isOccasional && !found.some((difference) => accepts(each, difference)));
  for (const each of unused) console.log(`accepted, but there is no such difference: ${JSON.stringify(each)}`);
  const commandsOf = (differences: readonly Difference[]) => new Set(differences.map(({ command }) => command)).size;
  const same = recorded.length - commandsOf(found);
  console.log(
    `${recorded.length} commands: ${same} answer as Pulsar does, ${commandsOf(found) - commandsOf(unknown)} otherwise with a reason, ${commandsOf(unknown)} without`,
  );
  return unknown.length === 0 && unused.length === 0;
}

if (values.record !== undefined) await recordPulsar(installation, values.record);
else {
  requireRecording();
  process.exit(compare(await askDaybook(installation)) ? 0 : 1);
}
