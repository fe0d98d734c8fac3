import { Command } from 'commander';
import { wholeNumber } from '../../terminal/option-values.ts';
import { examples, withCluster, withConfirmation, withJson } from '../../terminal/shell-options.ts';
import type { PlainClusterOptions } from './cluster-actions.ts';
import type { ReconcileOptions } from './reconcile-actions.ts';
import type { AutoRecoveryOptions, DecommissionOptions, DelayOptions, RecoverOptions, UnderReplicatedOptions } from './repair-actions.ts';

const actions = () => import('./repair-actions.ts');
const metadata = '--metadata zk://127.0.0.1:2181/daybook';

/** Commands around the copies of ledgers. */
export function repairCommands(): Command[] {
  return [...auditCommands(), ...switchCommands(), recoverCommand(), decommissionCommand(), reconcileCommand()];
}

function reconcileCommand(): Command {
  return withJson(withCluster(new Command('reconcile')))
    .description('Reconcile older metadata with the bookies: reattach newer ledgers, drop those that are gone, and resume service.')
    .option('--dry-run', 'report what would be done')
    .option('-d, --data <folder>', 'data directory of a stopped daybook standalone, instead of --metadata')
    .option('--without <bookie...>', 'bookies that are lost for good')
    .option('--wait <seconds>', 'how long to wait for bookies', wholeNumber(0), 120)
    .addHelpText('after', examples(`reconcile --dry-run ${metadata}`, `reconcile ${metadata}`, 'reconcile --data ./data'))
    .action(async (options: ReconcileOptions) => (await import('./reconcile-actions.ts')).reconcileMetadata(options));
}

function auditCommands(): Command[] {
  return [
    withJson(withCluster(new Command('whoisauditor')))
      .description('Show the current auditor.')
      .addHelpText('after', examples(`whoisauditor ${metadata}`))
      .action(async (options: PlainClusterOptions) => (await actions()).whoIsAuditor(options)),
    withJson(withCluster(new Command('triggeraudit')))
      .description('Trigger an audit now, ignoring lostBookieRecoveryDelay.')
      .addHelpText('after', examples(`triggeraudit ${metadata}`))
      .action(async (options: PlainClusterOptions) => (await actions()).triggerAudit(options)),
    withJson(withCluster(new Command('forceauditchecks')))
      .description('Schedule periodic auditor checks to run now (default: all).')
      .option('--checkallledgers', 'check that every replica is readable (BookKeeper: -calc)')
      .option('--placementpolicycheck', 'check the placement policy (-ppc)')
      .option('--replicascheck', 'check that bookies hold the expected replicas (-rc)')
      .addHelpText('after', examples(`forceauditchecks --checkallledgers ${metadata}`))
      .action(async (options: PlainClusterOptions & Record<string, unknown>) => (await actions()).forceAuditChecks(options)),
    withJson(withCluster(new Command('listunderreplicated')))
      .description('List under-replicated ledgers and the bookies whose replicas are missing or damaged.')
      .option('--missingreplica <bookie>', 'only ledgers missing a replica on this bookie')
      .option('--excludingmissingreplica <bookie>', 'exclude ledgers missing a replica on this bookie')
      .addHelpText('after', examples(`listunderreplicated ${metadata}`, `listunderreplicated --missingreplica bookie-1 ${metadata}`))
      .action(async (options: UnderReplicatedOptions) => (await actions()).listUnderReplicated(options)),
    withJson(withCluster(new Command('queryautorecoverystatus')))
      .description('List ledgers that are being re-replicated.')
      .addHelpText('after', examples(`queryautorecoverystatus ${metadata}`))
      .action(async (options: PlainClusterOptions) => (await actions()).queryStatus(options)),
  ];
}

function switchCommands(): Command[] {
  return [
    withJson(withCluster(new Command('autorecovery')))
      .description('Show, enable or disable autorecovery cluster-wide. Disable it only for short maintenance: lost replicas are not restored.')
      .option('-e, --enable', 'enable autorecovery')
      .option('-d, --disable', 'start no new repairs')
      .option('-s, --status', 'show the state (default)')
      .addHelpText('after', examples(`autorecovery --status ${metadata}`, `autorecovery --disable ${metadata}`))
      .action(async (options: AutoRecoveryOptions) => (await actions()).autoRecovery(options)),
    withJson(withCluster(new Command('lostbookierecoverydelay')))
      .description('Show or set the delay before a single lost bookie is re-replicated. Setting it triggers an audit.')
      .option('-g, --get', 'show the delay (default)')
      .option('-s, --set <seconds>', 'set the delay cluster-wide', wholeNumber(0, 31_536_000))
      .addHelpText('after', examples(`lostbookierecoverydelay ${metadata}`, `lostbookierecoverydelay --set 300 ${metadata}`))
      .action(async (options: DelayOptions) => (await actions()).recoveryDelay(options)),
  ];
}

function recoverCommand(): Command {
  return withJson(withConfirmation(withCluster(new Command('recover'))))
    .description('Re-replicate the ledgers of lost bookies from this process. Open ledgers are fenced and closed first.')
    .argument('<bookies>', 'bookie IDs, comma-separated')
    .option('-q, --query', 'only list the affected ledgers')
    .option('--dryrun', 'print the plan for each ledger (BookKeeper: -dr)')
    .option('-l, --ledger <id>', 'only this ledger', wholeNumber(0))
    .option('--skipopenledgers', 'skip open ledgers (-sk)')
    .option('--skipunrecoverableledgers', 'continue past unrecoverable ledgers (-sku)')
    .option('-d, --deletecookie', 'delete the cookies afterwards, so that the IDs can be reused')
    .option('--rate <bytes>', 'rate limit in bytes per second (-rate); 0 means unlimited', wholeNumber(0), 0)
    .addHelpText(
      'after',
      `
If interrupted, run it again to resume. To let autorecovery do the work, use decommissionbookie.
${examples(`recover bookie-3 --query ${metadata}`, `recover bookie-3 -dr ${metadata}`, `recover bookie-3 --force --deletecookie ${metadata}`)}`,
    )
    .action(async (bookies: string, options: RecoverOptions) => (await actions()).recover(bookies, options));
}

function decommissionCommand(): Command {
  return withJson(withCluster(new Command('decommissionbookie')))
    .description('Decommission a stopped or read-only bookie: wait for autorecovery to move its ledgers, then delete its cookie.')
    .argument('[bookie]', 'ID')
    .option('--bookieid <id>', 'bookie ID, in BookKeeper syntax')
    .option('--keepcookie', 'keep the cookie; required while the bookie is running')
    .option('--cancel', 'cancel a decommission; the bookie keeps its remaining data')
    .addHelpText(
      'after',
      `
Requires autorecovery, which continues if this command is interrupted. Run it again to follow progress.
${examples(`decommissionbookie bookie-3 ${metadata}`, `decommissionbookie bookie-3 --cancel ${metadata}`)}`,
    )
    .action(async (bookie: string | undefined, options: DecommissionOptions) => (await actions()).decommission(bookie, options));
}
