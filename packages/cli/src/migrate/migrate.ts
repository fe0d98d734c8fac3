import { type Progress, withProgress } from '../backup/progress.js';
import { cliErrors } from '../errors.js';
import { printLine } from '../shell/output.js';
import { Migration, type MigrationOptions } from './migration.js';
import { counted, countedLogs, planText } from './plan.js';
import { Redirect, type RedirectOptions } from './redirect.js';
import { Selection, type SelectionOptions } from './selection.js';
import { connectSides, type SideOptions } from './sides.js';

export interface MigrateOptions extends SideOptions, SelectionOptions, RedirectOptions, MigrationOptions {
  dryRun?: boolean;
  once?: boolean;
  cutOver?: boolean;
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

export async function runMigration(options: MigrateOptions, output: Output): Promise<void> {
  const selection = new Selection(options);
  const sides = await connectSides(options, output.warn);
  try {
    const redirect = new Redirect(sides, options);
    const whyManual = await redirect.whyNot(selection);
    const migration = new Migration({ sides, selection, redirect, progress: output, options, redirects: whyManual === undefined });
    output.tell('planning');
    const survey = await migration.survey(true);
    const missing = selection.missingFrom(survey.tenants, survey.topics);
    if (missing !== undefined && migration.copies.length === 0) throw cliErrors.NOT_DONE(`Pulsar has no ${missing}`);
    if (missing !== undefined) survey.leftOut.push(`${missing}: Pulsar does not have it`);
    if (options.abort)
      return output.print(
        `Deleted the unfinished copies of ${counted(await migration.abort(survey), 'topic')}. Tenants, namespaces and their policies stay on Daybook.`,
      );

    const [marked] = survey.marked;
    // A wrong binary URL shows before anything is written. During a cut-over, Pulsar can be slow to answer, and the copy retries.
    if (marked === undefined)
      await sides.client
        .serviceConnection()
        .catch((error: Error) => Promise.reject(cliErrors.NOT_DONE(`${error.message}. Check --from-service-url`)));
    if (whyManual !== undefined && marked !== undefined && migration.pending.length > 0)
      survey.conflicts.push(`Pulsar has marked ${marked} as migrated, and the command cannot continue that cut-over, because ${whyManual}`);
    output.print(await planText({ sides, survey, copies: migration.copies, redirect, whyManual }));
    // Clients of the other topics are waiting during a cut-over.
    if (survey.conflicts.length > 0 && (marked === undefined || whyManual !== undefined || options.dryRun))
      throw cliErrors.NOT_DONE(`nothing was changed: resolve ${counted(survey.conflicts.length, 'conflict')} first`);
    if (!options.dryRun) await carryOut(migration, () => migration.start(survey), options, output);
  } finally {
    sides.client.close();
  }
}

async function carryOut(migration: Migration, start: () => Promise<void>, options: MigrateOptions, output: Output): Promise<void> {
  output.print('');
  await start();
  if (options.cutOver) await migration.cutOver();
  else if (!options.once && (migration.pending.length > 0 || migration.copies.length === 0)) {
    output.print(`${verifiedText(migration)}\nFollowing Pulsar. Run the command with --cut-over to move the clients; it is safe to stop this one.`);
    await migration.follow();
  }
  await migration.verifyOpen();
  output.print(verifiedText(migration));
  if (migration.conflicts.length > 0)
    throw cliErrors.NOT_DONE(`${counted(migration.conflicts.length, 'topic was', 'topics were')} not copied: ${migration.conflicts[0]}`);
  if (migration.pending.length > 0) output.print('The topics stay closed on Daybook. Run the command with --cut-over to move the clients.');
  else output.print(`The cut-over is complete: Daybook serves ${countedLogs(migration.copies.length)}.`);
}

function verifiedText({ tally, copies }: Migration): string {
  const entries = (count: number): string => counted(count, 'entry', 'entries');
  const unverified = [
    tally.goneFromSourceCount > 0 && `${entries(tally.goneFromSourceCount)} that Pulsar has deleted since they were copied`,
    tally.goneFromTargetCount > 0 && `${entries(tally.goneFromTargetCount)} that Daybook has deleted since the cut-over`,
    copies.some(({ wasSkipped }) => wasSkipped) && 'what an earlier run verified before it began the cut-over',
  ].filter((text) => text !== false);
  const verified = `Verified: ${counted(tally.messagesCount, 'message')} in ${entries(tally.entriesCount)}.`;
  return [verified, ...unverified.map((text) => `Not verified: ${text}.`)].join('\n');
}
