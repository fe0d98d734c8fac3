import { Command } from 'commander';
import { wholeNumber } from '../../terminal/option-values.ts';
import { examples, withCluster, withConfirmation, withFolder, withJson, withLive } from '../../terminal/shell-options.ts';
import type { JournalOptions, ListFilesOptions, LogOptions, PlainOptions, ReadLogCommandOptions, UnknownLedgersOptions } from './folder-actions.ts';

const actions = () => import('./folder-actions.ts');

/** Commands that look into the files of one bookie. */
export function folderCommands(): Command[] {
  return [
    ...markCommands(),
    ...readCommands(),
    ...ledgerCommands(),
    ...checkCommands(),
    journalCommand(),
    entryLogCommand(),
    unknownLedgersCommand(),
  ];
}

function markCommands(): Command[] {
  return [
    withJson(withLive(withFolder(new Command('lastmark'))))
      .description('Show the last checkpoint. Journal replay starts there.')
      .addHelpText('after', examples('lastmark --data ./bookie-1', 'lastmark --http 127.0.0.1:8000'))
      .action(async (options: PlainOptions) => (await actions()).lastMark(options)),
    withJson(withLive(withFolder(new Command('listfilesondisc'))))
      .description('List journal files, entry logs and indexes with their sizes.')
      .option('--txn', 'journal files (BookKeeper: -txn)')
      .option('--log', 'entry logs')
      .option('--idx', 'indexes')
      .addHelpText('after', examples('listfilesondisc --data ./bookie-1 --log', 'listfilesondisc --http 127.0.0.1:8000 --json'))
      .action(async (options: ListFilesOptions) => (await actions()).listFiles(options)),
  ];
}

function readCommands(): Command[] {
  return [
    withJson(withFolder(new Command('readjournal')))
      .description('Print the entries, fences and last-add-confirmed marks in a journal file. Damaged ranges are reported and skipped.')
      .argument('[file]', 'hexadecimal ID or file name (default: the file of the last checkpoint)')
      .addHelpText('after', examples('readjournal --data ./bookie-1', 'readjournal 1a --data ./bookie-1 --json'))
      .action(async (file: string | undefined, options: PlainOptions) => (await actions()).readJournal(file, options)),
    withJson(withFolder(new Command('readlog')))
      .description('Print and verify the entries of an entry log in file order. Needs no index.')
      .argument('<log>', 'hexadecimal ID or file name')
      .option('-l, --ledger <id>', 'only this ledger', wholeNumber(0))
      .option('-e, --entry <id>', 'only this entry', wholeNumber(0))
      .option('--startpos <position>', 'start offset', wholeNumber(0))
      .option('--endpos <position>', 'end offset', wholeNumber(0))
      .option('--msg', 'include the bytes of each entry (header, digest, payload)')
      .addHelpText('after', examples('readlog 3 --data ./bookie-1', 'readlog 3 -l 7 -e 0 --msg --data ./bookie-1'))
      .action(async (log: string, options: ReadLogCommandOptions) => (await actions()).readLog(log, options)),
    withJson(withFolder(new Command('readlogmetadata')))
      .description('List the ledgers in an entry log, according to its index.')
      .argument('[log]', 'hexadecimal ID or file name (default: all)')
      .addHelpText('after', examples('readlogmetadata 3 --data ./bookie-1'))
      .action(async (log: string | undefined, options: LogOptions) => (await actions()).readLogMetadata(log, options)),
    withJson(withCluster(withFolder(new Command('activeledgers'))))
      .description('Show which ledgers of an entry log still exist. Garbage collection removes a log that has none.')
      .argument('<log>', 'hexadecimal ID or file name')
      .addHelpText('after', examples('activeledgers 3 --data ./bookie-1 --metadata zk://127.0.0.1:2181/daybook'))
      .action(async (log: string, options: LogOptions) => (await actions()).activeLedgers(log, options)),
  ];
}

function ledgerCommands(): Command[] {
  return [
    withJson(withLive(withFolder(new Command('ledger'))))
      .description('Print the index of a ledger. For a running bookie, prints entry ranges only.')
      .argument('<ledger>', 'ID', wholeNumber(0))
      .addHelpText('after', examples('ledger 7 --data ./bookie-1', 'ledger 7 --http 127.0.0.1:8000'))
      .action(async (ledgerId: number, options: PlainOptions) => (await actions()).ledgerIndex(ledgerId, options)),
  ];
}

function checkCommands(): Command[] {
  return [
    withJson(withFolder(new Command('localconsistencycheck')))
      .description('Verify all entry logs, indexes and journals of a stopped bookie. Read-only. For a running bookie, use scrub.')
      .addHelpText('after', examples('localconsistencycheck --data ./bookie-1'))
      .action(async (options: PlainOptions) => (await actions()).consistencyCheck(options)),
    withJson(withLive(withFolder(new Command('bookiesanity'))))
      .description('Test a running bookie with a write and a read, or check the identity, checkpoint and journals of a stopped one.')
      .addHelpText('after', examples('bookiesanity --http 127.0.0.1:8000', 'bookiesanity --data ./bookie-1'))
      .action(async (options: PlainOptions) => (await actions()).sanity(options)),
  ];
}

function journalCommand(): Command {
  const journal = new Command('journal').description('Inspect and repair journals that prevent a bookie from starting.').addHelpText(
    'after',
    `
A bookie refuses to start if a possibly acknowledged record is unreadable. Restore the file from a mirror or backup, or:
  1. Run inspect to see what is lost.
  2. Run repair to discard it. The bookie starts in limbo: it reports missing entries as unknown, not as absent.
  3. Run daybook autorecovery. Each ledger leaves limbo once it is restored; endlimbo forces this for all.
Alternatively, wipe the bookie (daybook shell bookieformat) and re-replicate its ledgers (daybook shell recover).
${examples('journal inspect --data ./bookie-1', 'journal repair --data ./bookie-1 --yes')}`,
  );
  journal.addCommand(
    withJson(withFolder(new Command('inspect')))
      .description('List the unreadable records that repair would discard. Read-only.')
      .action(async (options: JournalOptions) => (await actions()).inspectJournal(options)),
  );
  journal.addCommand(
    withJson(withFolder(new Command('repair')))
      .description('Discard unreadable records so that the bookie can start, in limbo. The old files are kept as *.damaged until the next erasure.')
      .option('-y, --yes', 'confirm; without it, only report what would be lost')
      .action(async (options: JournalOptions) => (await actions()).repairJournal(options)),
  );
  journal.addCommand(
    withJson(withConfirmation(withFolder(new Command('endlimbo'))))
      .description('Force all ledgers out of limbo. Normally unnecessary: each leaves limbo once it is restored.')
      .action(async (options: JournalOptions) => (await actions()).endLimboOf(options)),
  );
  return journal;
}

function entryLogCommand(): Command {
  const entryLog = new Command('entrylog').description('Inspect and discard damaged entry logs.').addHelpText(
    'after',
    `
A missing, truncated or unreadable log could hold any entry, so the bookie returns an error for every entry that it
cannot find. Restore the file, or:
  1. Run inspect to see what is lost.
  2. Run giveup to discard it. The bookie keeps the readable entries and starts in limbo.
  3. Run daybook autorecovery. Each ledger leaves limbo once it is restored.
${examples('entrylog inspect --data ./bookie-1', 'entrylog giveup --data ./bookie-1 --force')}`,
  );
  entryLog.addCommand(
    withJson(withFolder(new Command('inspect')))
      .description('List the entry logs of a stopped bookie that it cannot repair, and their contents. Read-only.')
      .action(async (options: JournalOptions) => (await actions()).inspectEntryLogs(options)),
  );
  entryLog.addCommand(
    withJson(withConfirmation(withFolder(new Command('giveup'))))
      .description('Discard unreadable data so that it can be re-replicated. Dropped files are kept as *.damaged until the next erasure.')
      .action(async (options: JournalOptions) => (await actions()).giveUpEntryLogs(options)),
  );
  return entryLog;
}

function unknownLedgersCommand(): Command {
  const unknown = new Command('unknownledgers')
    .description('Manage ledgers that are on disk but missing from restored metadata (acceptOlderMetadata).')
    .addHelpText(
      'after',
      `
After a metadata restore, an unknown ledger may have been deleted, or created after the backup, so garbage collection
keeps it. Restoring newer metadata makes it usable again. readlog --msg prints its contents.
${examples('unknownledgers list --data ./data', 'unknownledgers drop 7 8 --data ./data --force', 'unknownledgers drop --http 127.0.0.1:8000 --force')}`,
    );
  unknown.addCommand(
    withJson(withLive(withFolder(new Command('list'))))
      .description('List unknown ledgers. Read-only.')
      .action(async (options: PlainOptions) => (await actions()).listUnknown(options)),
  );
  unknown.addCommand(
    withJson(withConfirmation(withLive(withFolder(new Command('drop')))))
      .description('Release unknown ledgers to garbage collection.')
      .argument('[ledger...]', 'ledger IDs (default: all)', (text: string, before: number[]) => [...before, wholeNumber(0)(text)], [])
      .action(async (ids: number[], options: UnknownLedgersOptions) => (await actions()).dropUnknown(ids, options)),
  );
  return unknown;
}
