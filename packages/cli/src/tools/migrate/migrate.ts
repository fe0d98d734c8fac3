import { forEachOf } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import { printLine } from '../../terminal/output.ts';
import { type Progress, withProgress } from '../backup/progress.ts';
import { abortMigration } from './abort.ts';
import { Migration, type MigrationOptions } from './migration.ts';
import { counted, countedLogs, type PlanParts, planText } from './plan.ts';
import { Redirect, type RedirectOptions } from './redirect.ts';
import { finishPlan, optionsText, resumedOptions, savePlan, wasFound } from './resume.ts';
import { requestsAtOnceMax, Selection, type SelectionOptions } from './selection.ts';
import { connectSides, type SideOptions, serverAt } from './sides.ts';
import { readRefusal } from './source-reader.ts';

export interface MigrateOptions extends SideOptions, SelectionOptions, RedirectOptions, MigrationOptions {
  dryRun?: boolean;
  once?: boolean;
  cutOver?: boolean | undefined;
  abort?: boolean;
  quiet?: boolean;
}

export interface Output extends Progress {
  print(text: string): void;
}

export function migrate(options: MigrateOptions): Promise<void> {
  return withProgress(options.quiet, (progress, endLine) => {
    const print = (text: string): void => {
      endLine();
      printLine(text);
    };
    return runMigration(options, { ...progress, print });
  });
}

export async function runMigration(given: MigrateOptions, output: Output): Promise<void> {
  // A malformed name is reported before any request.
  new Selection(given);
  const sides = await connectSides(given, output.warn);
  try {
    const resumed = resumedOptions(sides.record, given);
    const options = { ...given, ...resumed };
    const selection = new Selection(options);
    const redirect = new Redirect(sides, options);
    if (options.abort)
      return output.print(
        `Deleted the unfinished copies of ${counted(await abortMigration(sides, selection, redirect), 'topic')}. Tenants, namespaces and their policies stay on Daybook.`,
      );
    const whyManual = await redirect.whyNot(selection);
    const migration = new Migration({ sides, selection, redirect, progress: output, options, redirects: whyManual === undefined });
    output.tell('planning');
    const survey = await migration.survey(true);
    const plan = { sides, survey, selection, copies: migration.copies, redirect, whyManual, resumed: optionsText(resumed) };
    const isBegun = await checkPlan(plan);
    if (whyManual === undefined && !isBegun) await checkServiceUrls(plan, output);
    output.print(await planText(plan));
    // Clients of the other topics are waiting during a cut-over.
    if (survey.conflicts.length > 0 && (!isBegun || options.dryRun))
      throw cliErrors.NOT_DONE(`nothing was changed: resolve ${counted(survey.conflicts.length, 'conflict')} first`);
    if (options.dryRun) return;
    output.print('');
    await savePlan(sides.record, options);
    await migration.start(survey);
    if (await carryOut(migration, options, output)) await finishPlan(sides.record, options, resumed);
  } finally {
    sides.client.close();
  }
}

/** Adds what would prevent the copy to the survey's conflicts. Returns whether this run can continue a cut-over. */
async function checkPlan({ sides, survey, selection, copies, whyManual }: PlanParts): Promise<boolean> {
  const [marked] = survey.marked;
  const isBegun = marked !== undefined || survey.namespaces.some((namespace) => sides.record.get('namespace', namespace).isCuttingOver);
  const [error] = survey.errors.values();
  if (error !== undefined && !isBegun) throw error;
  for (const name of selection.missingFrom(survey.tenants, survey.topics)) {
    if (wasFound(sides.record, name)) survey.leftOut.push(`${name}: Pulsar no longer has it`);
    else if (isBegun) survey.conflicts.push(`Pulsar has no ${name}`);
    else throw cliErrors.NOT_DONE(`Pulsar has no ${name}`);
  }
  const pending = copies.filter(({ isOpen }) => !isOpen);
  if (whyManual !== undefined && pending.some(({ namespace }) => survey.marked.has(namespace))) {
    survey.conflicts.push(`Pulsar has marked ${marked} as migrated, and the command cannot continue that cut-over, because ${whyManual}`);
    return false;
  }
  // During a cut-over, Pulsar can be slow to answer, and the copy retries.
  if (isBegun) return true;
  await sides.client.serviceConnection().catch((cause: Error) => Promise.reject(cliErrors.NOT_DONE(`${cause.message}. Check --from-service-url`)));
  await forEachOf(pending, requestsAtOnceMax, async ({ topic, log }) => {
    const refusal = log?.isAbsent ? undefined : await readRefusal(sides, topic);
    if (refusal !== undefined) survey.conflicts.push(`${topic} cannot be read: ${refusal}. Allow one more Exclusive subscription on Pulsar`);
  });
  return false;
}

/** Clients may reach an address that this machine cannot, so only a response from another server is a conflict. */
async function checkServiceUrls({ survey, redirect }: PlanParts, output: Output): Promise<void> {
  for (const url of redirect.serviceUrls) {
    const server = await serverAt(url).catch(({ message }: Error) => void output.warn(`cannot check the address for clients: ${message}`));
    if (server !== undefined && !/^daybook/i.test(server))
      survey.conflicts.push(`${url} is not a Daybook broker: give its address with --service-url`);
  }
}

/** Returns whether the migration is complete. */
async function carryOut(migration: Migration, options: MigrateOptions, output: Output): Promise<boolean> {
  if (options.cutOver) await migration.cutOver();
  else if (!options.once && migration.problems.length === 0 && (migration.pending.length > 0 || migration.copies.length === 0)) {
    output.print(`${verifiedText(migration)}\nFollowing Pulsar. Run the command with --cut-over to move the clients; it is safe to stop this one.`);
    await migration.follow();
  }
  await migration.checkOpen();
  output.print(verifiedText(migration));
  const { problems, pending, copies } = migration;
  const [stillClosed] = pending;
  if (options.cutOver && problems.length === 0 && stillClosed !== undefined)
    problems.push(`${stillClosed.topic} is still closed: run the command again`);
  for (const problem of problems.slice(1)) output.warn(problem);
  if (problems.length > 0) throw cliErrors.NOT_DONE(`the migration is incomplete (${counted(problems.length, 'problem')}): ${problems[0]}`);
  const isComplete = pending.length === 0 && (options.cutOver === true || copies.length > 0);
  if (isComplete) await migration.recordCompletion();
  output.print(
    isComplete
      ? `The cut-over is complete: Daybook serves ${countedLogs(copies.length)}.`
      : 'The topics stay closed on Daybook. Run the command with --cut-over to move the clients.',
  );
  return isComplete;
}

function verifiedText({ tally, copies }: Migration): string {
  const entries = (count: number): string => counted(count, 'entry', 'entries');
  const unverified = [
    tally.goneFromSourceCount > 0 && `${entries(tally.goneFromSourceCount)} that Pulsar has deleted since they were copied`,
    tally.goneFromTargetCount > 0 && `${entries(tally.goneFromTargetCount)} that Daybook has deleted since the cut-over`,
    copies.some(({ wasSkipped }) => wasSkipped) &&
      'in this run, the entries that an earlier run has verified, and those of its copy that no subscription needs',
  ].filter((text) => text !== false);
  const verified = `Verified: ${counted(tally.messagesCount, 'message')} in ${entries(tally.entriesCount)}.`;
  return [verified, ...unverified.map((text) => `Not verified: ${text}.`)].join('\n');
}
