import { Command } from 'commander';
import { withSettings } from '../members/settings.ts';
import type { BookieOptions } from '../servers/bookie-process.ts';
import { wholeNumber } from '../terminal/option-values.ts';
import { withCluster, withJson } from '../terminal/shell-options.ts';
import type { PlainClusterOptions } from '../tools/shell/cluster-actions.ts';

export function command(): Command {
  return withSettings(new Command('bookie'))
    .description('Run a bookie, the storage node of a cluster.')
    .option('-m, --metadata <url>', 'metadata store URL, zk://HOST:PORT[,HOST:PORT...]/PATH')
    .option('-d, --data <folder>', 'directory for the journal and ledgers, unless they are configured separately')
    .option('-p, --port <port>', 'gRPC port for brokers; 0 picks a free port (default: 3181)', wholeNumber(0, 65_535))
    .option('--http-port <port>', 'port for metrics and health; 0 picks a free port (default: 8000)', wholeNumber(0, 65_535))
    .option('--host <address>', 'address to listen on (default: 127.0.0.1)')
    .option('--allow-anonymous', "allow listening on a non-loopback address without the cluster's credentials")
    .option('--bookie-id <id>', 'permanent bookie ID (default: generated on first start)')
    .option('--advertised-address <host:port>', 'address that brokers connect to (default: host and port)')
    .addHelpText('after', '\nExample:\n  daybook bookie --metadata zk://127.0.0.1:2181/daybook --data ./bookie-1 --port 3181 --http-port 8000')
    .action(async (options: BookieOptions) => {
      const { runBookie } = await import('../servers/bookie-process.ts');
      await runBookie(options);
    })
    .addCommand(leaveCommand())
    .addCommand(stayCommand());
}

const metadata = '--metadata zk://127.0.0.1:2181/daybook';

function leaveCommand(): Command {
  return withJson(withCluster(new Command('leave')))
    .description('Decommission a bookie: stop writes to it and re-replicate its ledgers, so that it can be shut down.')
    .argument('<bookie>', 'ID')
    .addHelpText(
      'after',
      `
The bookie may be up or down. Autorecovery continues if this command is interrupted; run it again to follow progress.
The disks are not wiped: to bring the bookie back, run \`stay\` and start it.

Example:
  daybook bookie leave bookie-3 ${metadata}`,
    )
    .action(async (bookie: string, options: PlainClusterOptions) => {
      const { decommission } = await import('../tools/shell/repair-actions.ts');
      await decommission(bookie, { ...options, keepcookie: true });
    });
}

function stayCommand(): Command {
  return withJson(withCluster(new Command('stay')))
    .description('Cancel or undo a decommission. The bookie keeps its remaining data and accepts writes again.')
    .argument('<bookie>', 'ID')
    .addHelpText('after', `\nExample:\n  daybook bookie stay bookie-3 ${metadata}`)
    .action(async (bookie: string, options: PlainClusterOptions) => {
      const { decommission } = await import('../tools/shell/repair-actions.ts');
      await decommission(bookie, { ...options, cancel: true });
    });
}
