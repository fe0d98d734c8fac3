import { Command } from 'commander';
import type { ClusterOptions } from '../local-cluster/run-cluster.ts';
import { withSet } from '../members/settings.ts';
import { wholeNumber } from '../terminal/option-values.ts';

export function command(): Command {
  return withSet(new Command('cluster'))
    .description('Run a local cluster with ZooKeeper, bookies and brokers as separate processes. All stop when this command exits.')
    .option('--config <file>', 'settings file in JSON, for all members (default: DAYBOOK_CONFIG)', process.env.DAYBOOK_CONFIG)
    .option('--bookies <count>', 'number of bookies', wholeNumber(1, 32), 3)
    .option('--brokers <count>', 'number of brokers', wholeNumber(1, 32), 2)
    .option('-p, --port <port>', 'port of the first broker; the others count up from it; 0 picks free ports', wholeNumber(0, 65_535), 8080)
    .option('-d, --data <folder>', 'data directory; reuse it to restart the cluster', './cluster')
    .option('--host <address>', 'address that brokers and bookies listen on', '127.0.0.1')
    .option('--allow-anonymous', 'allow listening on a non-loopback address without authentication')
    .option('-m, --metadata <url>', 'use this ZooKeeper (zk://HOST:PORT/PATH) instead of starting one')
    .addHelpText(
      'after',
      `
Settings from --config, --set and DAYBOOK_... apply to every member that supports them. With three or more bookies, the write
quorum is 3 and the ack quorum 2; with fewer, every bookie stores every entry.

On a non-loopback address, authentication is enabled with keys that are generated in FOLDER/keys. With authentication,
bookies and ZooKeeper require generated credentials too.

The role, PID and address of each member are printed and written to FOLDER/cluster.json. Logs are in FOLDER/logs.
If a member exits, the others keep running and its restart command is printed.

Examples:
  daybook cluster
  daybook cluster --bookies 5 --brokers 1 --port 9000 --data /tmp/try --set journalMaxGroupWaitMSec=1`,
    )
    .action(async (options: ClusterOptions) => {
      const { runCluster } = await import('../local-cluster/run-cluster.ts');
      await runCluster(options);
    });
}
