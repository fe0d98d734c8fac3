import { Command } from 'commander';
import { clusterCommands } from './cluster-commands.ts';
import { cookieCommands } from './cookie-commands.ts';
import { folderCommands } from './folder-commands.ts';
import { liveCommands } from './live-commands.ts';
import { repairCommands } from './repair-commands.ts';

const groups: readonly (readonly [heading: string, commands: () => Command[]])[] = [
  ['Bookie storage:', folderCommands],
  ['A running bookie:', liveCommands],
  ['Ledgers and bookies of a cluster:', clusterCommands],
  ['Replication and repair:', repairCommands],
  ['Bookie identity:', cookieCommands],
];

/** All commands of `daybook shell`; `outer` is the command it is run by. */
export function shellProgram(outer?: Command): Command {
  const shell = new Command('daybook shell')
    .description("Inspect and repair bookies and ledgers. Equivalent commands have the same names as in BookKeeper's shell.")
    .usage('COMMAND [options]')
    .showHelpAfterError('Add --help for the options and examples.')
    .exitOverride();
  if (outer !== undefined) shell.copyInheritedSettings(outer).helpOption('-h, --help', 'display help for command');
  for (const [heading, commands] of groups) for (const command of commands()) shell.addCommand(command.helpGroup(heading));
  shell.addHelpText(
    'after',
    `
Select a target:
  --data FOLDER        a bookie's data directory. Commands that need its lock refuse a running bookie.
  --http HOST:PORT     a running bookie, by the HTTP address it prints at its start.
  --metadata zk://...  the whole cluster (or DAYBOOK_METADATA).
Every command has --json. Destructive commands require --force (or --yes). The exit code is 1 if problems are found.

Examples:
  daybook shell clusterinfo --metadata zk://127.0.0.1:2181/daybook
  daybook shell bookieinfo --http 127.0.0.1:8000
  daybook shell lastmark --data ./bookie-1
  daybook shell recover bookie-3 --dryrun --metadata zk://127.0.0.1:2181/daybook

Guide: docs/failures.md#bookie-shell. HTTP equivalents: docs/reference/bookie-admin-api.md.`,
  );
  inherit(shell);
  return shell;
}

function inherit(parent: Command): void {
  for (const child of parent.commands) {
    child.copyInheritedSettings(parent);
    inherit(child);
  }
}

/** BookKeeper's options of several letters behind one dash. */
const spellings: Readonly<Record<string, string>> = {
  '-rw': '--rw',
  '-ro': '--ro',
  '-dr': '--dryrun',
  '-sk': '--skipopenledgers',
  '-sku': '--skipunrecoverableledgers',
  '-rate': '--rate',
  '-fe': '--firstentryid',
  '-le': '--lastentryid',
  '-txn': '--txn',
  '-log': '--log',
  '-idx': '--idx',
  '-cf': '--cookie-file',
  '-calc': '--checkallledgers',
  '-ppc': '--placementpolicycheck',
  '-rc': '--replicascheck',
  '-bookieid': '--bookieid',
  '-missingreplica': '--missingreplica',
  '-excludingmissingreplica': '--excludingmissingreplica',
  '-deletecookie': '--deletecookie',
  '-query': '--query',
  '-dryrun': '--dryrun',
  '-force': '--force',
  '-msg': '--msg',
  '-startpos': '--startpos',
  '-endpos': '--endpos',
  '-ensemble': '--ensemble',
  '-writeQuorum': '--writequorum',
  '-ackQuorum': '--ackquorum',
  '-numEntries': '--numentries',
};

/** The words as commander understands them. */
export function withLongOptions(words: readonly string[]): string[] {
  return words.map((word) => spellings[word] ?? word);
}
