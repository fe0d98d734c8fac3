import type { Problem, ProblemReport } from '@daybook/broker/internal';
import { durationText, shellWord } from '@daybook/runtime/internal';
import { printable } from '@daybook/runtime/text';
import { Command } from 'commander';
import { cliErrors } from '../common/errors.ts';
import { exitCodes } from '../common/exit.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../connection/connection.ts';
import { type OutputOptions, printResult } from '../terminal/output.ts';
import { withJson } from '../terminal/shell-options.ts';

interface DoctorOptions extends ConnectionOptions, OutputOptions {
  max: string;
  minAge?: string;
}

const problemExitCodes = { warning: 3, critical: 4 } as const;

export function command(): Command {
  return withJson(withConnection(new Command('doctor')))
    .description("List the cluster's problems, worst first, with their causes and remedies.")
    .option('--max <count>', 'list at most this many problems, from 1 to 1000', '100')
    .option('--min-age <seconds>', 'report stalls, missing consumers, open transactions and failures after this time (default: 30 to 90, by kind)')
    .addHelpText(
      'after',
      `
Examples:
  daybook doctor
  daybook doctor --json --url https://broker:8443 --token file:admin.token

Exit codes: 0 no warning or critical problem; 3 warnings; 4 a critical problem;
1 the cluster could not be checked, or only in part and without finding a problem; 2 invalid arguments.
Kinds and thresholds: docs/monitoring.md#problems-and-thresholds.`,
    )
    .action(async (options: DoctorOptions, self: Command) => {
      const report = await fetchReport(options);
      printResult(options, report, () => reportText(report, connectionPrefix(self)));
      process.exitCode = exitCodeOfReport(report);
    });
}

async function fetchReport({ max, minAge, ...connection }: DoctorOptions): Promise<ProblemReport> {
  if (!/^([1-9]\d{0,2}|1000)$/.test(max)) throw cliErrors.USAGE(`--max ${max}: expected a whole number from 1 to 1000`);
  if (minAge !== undefined && !/^\d{1,7}$/.test(minAge))
    throw cliErrors.USAGE(`--min-age ${minAge}: expected a whole number of seconds, below 10000000`);
  const path = `/admin/v2/broker-stats/cluster/problems?max=${max}${minAge === undefined ? '' : `&minAgeSeconds=${minAge}`}`;
  const unsupported = (): Error => new Error(`${connection.url} has no diagnosis: it is not a Daybook broker`);
  const answer = await clientOf(connection)
    .admin.call('GET', path)
    .catch((error: { status?: number }) => Promise.reject(error.status === 404 || error.status === 405 ? unsupported() : error));
  if (!Array.isArray((answer as Partial<ProblemReport> | undefined)?.problems)) throw unsupported();
  return answer as ProblemReport;
}

function exitCodeOfReport({ problems: [worst], incomplete }: ProblemReport): number {
  if (worst !== undefined && worst.severity !== 'info') return problemExitCodes[worst.severity];
  return incomplete.length > 0 ? exitCodes.failed : exitCodes.ok;
}

/** Variables that give a printed command the connection options that were typed. A token is repeated only if it names a file. */
function connectionPrefix(command: Command): string {
  const typed = (command.parent?.args ?? []).flatMap((word) => (word.startsWith('--token=') ? [word.slice('--token='.length)] : [word]));
  const { url } = command.opts<ConnectionOptions>();
  const hasUrl = typed.some((word) => /^(-u|--url)/.test(word));
  const variables = { DAYBOOK_URL: hasUrl ? url : undefined, DAYBOOK_TOKEN: typed.find((word) => word.startsWith('file:')) };
  return Object.entries(variables)
    .map(([name, value]) => (value === undefined ? '' : `${name}=${shellWord(value)} `))
    .join('');
}

/** Every line is escaped on its own, so a name cannot add lines or control a terminal. */
function reportText({ atMs, scope, problems, omittedCount, incomplete, scaling }: ProblemReport, prefix: string): string {
  const total = problems.length + omittedCount;
  const found = total === 0 ? 'No problems found' : `${total} ${total === 1 ? 'problem' : 'problems'} found`;
  const where = scope === 'cluster' ? '' : ' in the topics that you may use';
  const omitted = omittedCount === 0 ? '' : `; the worst ${problems.length} are listed (see --max)`;
  const unchecked = incomplete.length === 0 ? '.' : ', but the check is incomplete:';
  const lines = [
    ...problems.flatMap((problem) => problemLines(problem, atMs, prefix)),
    ...scalingLines(scaling, atMs),
    `${found}${where}${omitted}${unchecked}`,
  ];
  return [...lines, ...incomplete.map((source) => `  ${source}`)].map(printable).join('\n');
}

function problemLines({ severity, summary, cause, since, remedy }: Problem, nowMs: number, prefix: string): string[] {
  return [
    `${severity.toUpperCase().padEnd(9)} ${summary}${since === null ? '' : ` (for ${durationText(nowMs - since)})`}`,
    `  Cause:  ${cause}`,
    `  Remedy: ${remedy.text}`,
    ...(remedy.command === undefined ? [] : [`  Run:    ${remedy.command.includes(' --metadata ') ? '' : prefix}${remedy.command}`]),
    '',
  ];
}

function scalingLines(scaling: ProblemReport['scaling'], nowMs: number): string[] {
  if (scaling === undefined) return [];
  const { mode, replicas, desired, reason, daysUntilFull: days, decisions } = scaling;
  const counts = replicas === undefined ? '' : `: ${replicas} bookies, ${desired} ${mode === 'apply' ? 'desired' : 'recommended'}`;
  const full =
    days === undefined
      ? 'disk use is not growing'
      : `in ${days < 2 ? durationText(days * 86_400_000) : `${Math.floor(days)} days`}, at the current growth`;
  return [
    `Bookie autoscaling${counts}`,
    `  Reason: ${reason}`,
    ...(replicas === undefined ? [] : [`  Full:   ${full}`]),
    ...decisions.map(({ atMs, from, to, reason }) => `  ${durationText(nowMs - atMs)} ago, ${from} to ${to}: ${reason}`),
    '',
  ];
}
