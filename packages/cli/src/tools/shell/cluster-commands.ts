import { Command } from 'commander';
import { wholeNumber } from '../../terminal/option-values.ts';
import { examples, withCluster, withConfirmation, withFolder, withJson, withLive } from '../../terminal/shell-options.ts';
import type {
  BookieInfoOptions,
  DeleteLedgerOptions,
  LedgerMetadataOptions,
  ListBookiesOptions,
  ListLedgersOptions,
  PlainClusterOptions,
  ProtectMetadataOptions,
} from './cluster-actions.ts';
import type { ReadLedgerOptions, SimpleTestOptions } from './ledger-actions.ts';

const actions = () => import('./cluster-actions.ts');
const ledgerActions = () => import('./ledger-actions.ts');
const metadata = '--metadata zk://127.0.0.1:2181/daybook';

/** Commands that ask a whole cluster. */
export function clusterCommands(): Command[] {
  return [...ledgerCommands(), ...bookieCommands(), ...factCommands()];
}

function ledgerCommands(): Command[] {
  return [
    withJson(withCluster(new Command('readledger')))
      .description('Read ledger entries over the network, with the digest and password from the metadata. Does not fence the writer.')
      .argument('<ledger>', 'ID', wholeNumber(0))
      .option('--firstentryid <id>', 'first entry (BookKeeper: -fe)', wholeNumber(0), 0)
      .option('--lastentryid <id>', 'last entry (-le; default: the last one known to be acknowledged)', wholeNumber(0))
      .option('-b, --bookie <id>', 'read from this bookie only')
      .option('-r, --force-recovery', 'recover the ledger first: fence its writer and close it')
      .option('--msg', 'print the payloads')
      .addHelpText('after', examples(`readledger 7 --msg ${metadata}`, `readledger 7 -b bookie-1 --json ${metadata}`))
      .action(async (id: number, options: ReadLedgerOptions) => (await ledgerActions()).readLedger(id, options)),
    withJson(withLive(withCluster(withFolder(new Command('listledgers')))))
      .description('List ledger IDs of the cluster, of a running bookie (--http) or of a data directory (--data).')
      .option('--meta', 'include ledger metadata')
      .option('--bookieid <id>', 'only ledgers that reference this bookie')
      .addHelpText(
        'after',
        examples(
          `listledgers ${metadata}`,
          'listledgers --data ./bookie-1',
          'listledgers --http 127.0.0.1:8000',
          `listledgers --bookieid bookie-1 --meta --json ${metadata}`,
        ),
      )
      .action(async (options: ListLedgersOptions) => (await actions()).listLedgers(options)),
    withJson(withConfirmation(withCluster(new Command('ledgermetadata'))))
      .description('Show, export or restore ledger metadata: state, quorums and ensembles.')
      .argument('<ledger>', 'ID', wholeNumber(0))
      .option('--dumptofile <file>', 'export the metadata to a file')
      .option('--restorefromfile <file>', 'restore missing metadata from an exported file')
      .option('--update', 'with --restorefromfile: replace the one that is there')
      .addHelpText('after', examples(`ledgermetadata 7 ${metadata}`, `ledgermetadata 7 --dumptofile ledger-7 ${metadata}`))
      .action(async (id: number, options: LedgerMetadataOptions) => (await actions()).ledgerMetadata(id, options)),
    withJson(withConfirmation(withCluster(new Command('deleteledger'))))
      .description('Permanently delete a ledger. Garbage collection reclaims its entries later.')
      .argument('<ledger>', 'ID', wholeNumber(0))
      .addHelpText('after', examples(`deleteledger 7 --force ${metadata}`))
      .action(async (id: number, options: DeleteLedgerOptions) => (await actions()).deleteLedger(id, options)),
    withJson(withCluster(new Command('simpletest')))
      .description('Smoke-test the cluster: create, write, close, verify and delete a ledger.')
      .option('-e, --ensemble <count>', 'bookies', wholeNumber(1, 64), 3)
      .option('-w, --writequorum <count>', 'replicas of each entry', wholeNumber(1, 64), 2)
      .option('-a, --ackquorum <count>', 'durable replicas required to acknowledge an entry', wholeNumber(1, 64), 2)
      .option('-n, --numentries <count>', 'entries', wholeNumber(1, 10_000_000), 100)
      .option('--entrybytes <count>', 'entry size in bytes', wholeNumber(1, 1 << 20), 100)
      .addHelpText('after', examples(`simpletest -e 1 -w 1 -a 1 ${metadata}`))
      .action(async (options: SimpleTestOptions) => (await ledgerActions()).simpleTest(options)),
  ];
}

function bookieCommands(): Command[] {
  return [
    withJson(withCluster(new Command('listbookies')))
      .description('List bookies: writable (-rw), read-only (-ro), or all, including unavailable ones (-a).')
      .option('--rw', 'writable (default)')
      .option('--ro', 'read-only')
      .option('-a, --all', 'all bookies that have a cookie')
      .addHelpText('after', examples(`listbookies -rw ${metadata}`, `listbookies -a --json ${metadata}`))
      .action(async (options: ListBookiesOptions) => (await actions()).showBookies(options)),
    withJson(withCluster(withLive(new Command('bookieinfo'))))
      .description('Show free and total disk space of available bookies, or the full status of one bookie (--http).')
      .addHelpText('after', examples(`bookieinfo ${metadata}`, 'bookieinfo --http 127.0.0.1:8000'))
      .action(async (options: BookieInfoOptions) => (await actions()).bookieInfo(options)),
    withJson(withCluster(new Command('endpointinfo')))
      .description('Show the advertised addresses and disk incarnation of a bookie.')
      .argument('<bookie>', 'ID')
      .addHelpText('after', examples(`endpointinfo bookie-1 ${metadata}`))
      .action(async (id: string, options: PlainClusterOptions) => (await actions()).endpointInfo(id, options)),
  ];
}

function factCommands(): Command[] {
  return [
    withJson(withCluster(new Command('whatisinstanceid')))
      .description('Print the cluster instance ID. Bookies with a different one are rejected.')
      .addHelpText('after', examples(`whatisinstanceid ${metadata}`))
      .action(async (options: PlainClusterOptions) => (await actions()).instanceId(options)),
    withJson(withCluster(new Command('clusterinfo')))
      .description('Show bookie counts by state, the auditor, and whether ledgers are under-replicated.')
      .addHelpText('after', examples(`clusterinfo ${metadata}`))
      .action(async (options: PlainClusterOptions) => (await actions()).showCluster(options)),
    withJson(withCluster(new Command('protectmetadata')))
      .description('Restrict all metadata to DAYBOOK_METADATA_CREDENTIALS now. Members do this themselves once all have the credentials.')
      .option('--open', 'remove the restriction until the members have other credentials')
      .addHelpText('after', examples(`protectmetadata ${metadata}`))
      .action(async (options: ProtectMetadataOptions) => (await actions()).protectMetadata(options)),
  ];
}
