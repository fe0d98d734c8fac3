import { resolve } from 'node:path';
import { describeReconciliation, type Reconciliation, reconcile } from '@daybook/broker/internal';
import { acceptRollback, readRollback } from '@daybook/metadata/internal';
import { DaybookError, Lifecycle } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import { connectLedgers } from '../../members/connect-ledgers.ts';
import { toolParts } from '../../members/node-parts.ts';
import { standaloneConfigSchema } from '../../members/standalone-config.ts';
import { openStandaloneStorage } from '../../members/standalone-storage.ts';
import { type OutputOptions, printResult, printWarning } from '../../terminal/output.ts';
import { type ClusterOptions, type ClusterSession, inCluster } from './cluster-session.ts';

export interface ReconcileOptions extends ClusterOptions, OutputOptions {
  data?: string;
  dryRun?: boolean;
  without?: string[];
  wait: number;
}

const retryMs = 250;

export async function reconcileMetadata(options: ReconcileOptions): Promise<void> {
  const { data } = options;
  const result = await (data === undefined ? inCluster(options, (session) => untilDone(session, options)) : inStandalone(resolve(data), options));
  printResult(options, result ?? null, (found) =>
    found === null ? 'No rollback is pending: there is nothing to reconcile.' : describeReconciliation(found).join('\n'),
  );
}

async function inStandalone(folder: string, options: ReconcileOptions): Promise<Reconciliation | undefined> {
  const parts = toolParts();
  if (!(await parts.disk.list(folder)).includes('metadata'))
    throw cliErrors.USAGE(`--data ${folder} is not a data directory of 'daybook standalone'. For a cluster, use --metadata`);
  const lifecycle = new Lifecycle();
  try {
    const storage = await openStandaloneStorage(lifecycle, { parts, config: standaloneConfigSchema.parse({}), folder, isInspecting: true });
    return await untilDone({ parts, store: storage.store, ...(await connectLedgers(lifecycle, { parts, ...storage })) }, options);
  } finally {
    await lifecycle.close();
  }
}

/** Bookies report within moments. Those that refuse to start on older metadata need the rollback to be accepted first. */
async function untilDone(
  session: Pick<ClusterSession, 'parts' | 'store' | 'registry' | 'bookies'>,
  options: ReconcileOptions,
): Promise<Reconciliation | undefined> {
  const { parts, store } = session;
  const { dryRun: isDryRun = false, without = [] } = options;
  const startMs = parts.clock.monoMs();
  for (let told = ''; ; await parts.clock.sleep(retryMs)) {
    try {
      const result = await reconcile({ ...session, ...parts }, { isDryRun, without });
      if (result === undefined && told !== '') printWarning("another process has reconciled the metadata: see the brokers' logs for the report");
      return result;
    } catch (error) {
      const waitedMs = parts.clock.monoMs() - startMs;
      if (!(error instanceof DaybookError) || error.retry === 'never' || waitedMs >= options.wait * 1000) throw error;
      if (waitedMs < 2_000 || told === error.message) continue;
      if (!isDryRun && (await readRollback(store)) !== undefined) await acceptRollback(store);
      told = error.message;
      printWarning(`waiting: ${told}`);
    }
  }
}
