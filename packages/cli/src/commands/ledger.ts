import { Command, Option } from 'commander';
import { property, wholeNumber } from '../terminal/option-values.ts';
import type { AppendOptions, CreateOptions, InfoOptions, LedgerOptions, ReadOptions } from '../tools/shell/ledger-commands.ts';

export function command(): Command {
  const ledger = new Command('ledger')
    .description('Use the replicated ledgers of a cluster directly, without a broker: create, append, read, info, list.')
    .addHelpText(
      'after',
      `
Only the process that created a ledger can write to it, so 'append' creates a new ledger and prints its ID first.

Examples (DAYBOOK_METADATA replaces --metadata):
  export DAYBOOK_METADATA=zk://127.0.0.1:2181/daybook
  daybook ledger append -m first second --close
  seq 1000 | daybook ledger append --ensemble 3 --write-quorum 3 --ack-quorum 2
  daybook ledger read 7 --first 0 --last 9
  daybook ledger info 7`,
    );
  ledger.addCommand(createCommand());
  ledger.addCommand(appendCommand());
  ledger.addCommand(readCommand());
  ledger.addCommand(infoCommand());
  ledger.addCommand(listCommand());
  return ledger;
}

const commands = () => import('../tools/shell/ledger-commands.ts');

function withCluster(command: Command): Command {
  return command.option('--metadata <url>', 'metadata store URL, zk://HOST:PORT[,HOST:PORT...]/PATH', process.env.DAYBOOK_METADATA);
}

function withPassword(command: Command): Command {
  return withCluster(command).option('--password <text>', "the ledger's password", '');
}

function withQuorums(command: Command): Command {
  return withPassword(command)
    .option('-e, --ensemble <count>', 'ensemble size: bookies that entries are striped across', wholeNumber(1, 64), 3)
    .option('-w, --write-quorum <count>', 'replicas of each entry', wholeNumber(1, 64), 3)
    .option('-a, --ack-quorum <count>', 'durable replicas required to acknowledge an entry', wholeNumber(1, 64), 2)
    .addOption(new Option('--digest <type>', 'checksum of each entry').choices(['CRC32C', 'CRC32', 'HMAC', 'DUMMY']).default('CRC32C'))
    .option('--property <name=value>', 'custom metadata, may be repeated', property, {});
}

function createCommand(): Command {
  return withQuorums(new Command('create'))
    .description('Create an empty ledger and print its ID. It cannot be written later; see append.')
    .option('--close', 'close the ledger immediately')
    .action(async (options: CreateOptions) => (await commands()).create(options));
}

function appendCommand(): Command {
  return withQuorums(new Command('append'))
    .description('Create a ledger and append entries from -m, or one per line of standard input. Prints "ledger ID", then each entry ID.')
    .argument('[ledger]', 'not supported: see daybook ledger --help')
    .option('-m, --message <text...>', 'payloads of the entries')
    .option('--close', 'close the ledger afterwards; otherwise it stays open, as after a writer crash')
    .option('-q, --quiet', 'print no entry ids')
    .action(async (ledgerId: string | undefined, options: AppendOptions) => (await commands()).append(ledgerId, options));
}

function readCommand(): Command {
  return withPassword(new Command('read'))
    .description('Print entries as ID, tab and payload. Binary payloads are prefixed with "base64:".')
    .argument('<ledger>', 'ID', wholeNumber(0))
    .option('--first <entry>', 'first entry', wholeNumber(0), 0)
    .option('--last <entry>', 'last entry (default: the last one known to be acknowledged)', wholeNumber(0))
    .option('--recover', 'recover the ledger first: fence its writer and close it')
    .option('--json', 'one JSON object per entry')
    .action(async (ledgerId: number, options: ReadOptions) => (await commands()).read(ledgerId, options));
}

function infoCommand(): Command {
  return withPassword(new Command('info'))
    .description('Show ledger metadata, the last acknowledged entry and the state of its bookies.')
    .argument('<ledger>', 'ID', wholeNumber(0))
    .option('--json', 'as one JSON object')
    .action(async (ledgerId: number, options: InfoOptions) => (await commands()).info(ledgerId, options));
}

function listCommand(): Command {
  return withCluster(new Command('list'))
    .description('Print the ids of all ledgers, ascending.')
    .action(async (options: LedgerOptions) => (await commands()).list(options));
}
