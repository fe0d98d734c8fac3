import { hostname } from 'node:os';
import type { ConnectBookie } from '@daybook/ledger';
import { openRepairTools, type RateOptions, type RepairTools } from '@daybook/ledger/repair';
import type { MetadataStore } from '@daybook/metadata';
import { openZooKeeperStore, type ZooKeeperStore } from '@daybook/metadata/zookeeper';
import { Lifecycle } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import { readCredentials } from '../../common/key-files.ts';
import { type ConnectedLedgers, connectLedgers, type SessionParts } from '../../members/connect-ledgers.ts';
import { toolParts } from '../../members/node-parts.ts';

/** A cluster as an operator's tool sees it. */
export interface ClusterSession extends ConnectedLedgers {
  readonly parts: SessionParts;
  readonly store: MetadataStore;
  /** Made at the first call, with its rate. */
  repair(rate?: RateOptions): Promise<RepairTools>;
  close(): Promise<void>;
}

export interface ClusterSessionOptions {
  parts: SessionParts;
  /** Stays open. */
  store: MetadataStore;
  /** Default: by gRPC. */
  connect?: ConnectBookie;
}

export async function openClusterSession({ parts, store, connect }: ClusterSessionOptions): Promise<ClusterSession> {
  const { clock, random, logger } = parts;
  const lifecycle = new Lifecycle();
  try {
    const connected = await connectLedgers(lifecycle, { parts, store, ...(connect && { connect }) });
    let tools: Promise<RepairTools> | undefined;
    const repair = (rate: RateOptions = {}): Promise<RepairTools> => {
      tools ??= openRepairTools({ clock, random, logger, store, ...connected, name: `shell-${hostname()}-${process.pid}` }, rate);
      return tools;
    };
    lifecycle.onClose('repair tools', async () => await (await tools?.catch(() => undefined))?.close());
    return { parts, store, ...connected, repair, close: () => lifecycle.close() };
  } catch (error) {
    await lifecycle.close();
    throw error;
  }
}

export interface ClusterOptions {
  metadata?: string;
}

/** Connects to a cluster, runs `task`, and lets go of everything. Rejects at once when all bookies refuse this process, which `task` would take for their absence. */
export function inCluster<T>(options: ClusterOptions, task: (session: ClusterSession) => Promise<T>): Promise<T> {
  return inMetadata(options, async (store, parts) => {
    let check: Promise<void> | undefined;
    const { promise: refused, reject: giveUp } = Promise.withResolvers<never>();
    const onRefused = (reason: Error) => {
      if (check !== undefined) return;
      check = checkServed(session, reason);
      check.catch(giveUp);
    };
    const session = await openClusterSession({ parts: { ...parts, onRefused }, store });
    try {
      const result = await Promise.race([task(session), refused]);
      await check;
      return result;
    } finally {
      await session.close();
    }
  });
}

/** One that refuses this process may be wrong itself; then the others are enough. */
async function checkServed({ registry, bookies, parts }: ClusterSession, refusal: Error): Promise<void> {
  const answers = await Promise.all(registry.list().map(({ bookieId }) => bookies.get(bookieId)?.service.info()));
  if (!answers.some((answer) => answer?.code === 'OK')) throw refusal;
  parts.logger.error({}, refusal.message);
}

/** The same without bookies. */
export async function inMetadata<T>(options: ClusterOptions, task: (store: ZooKeeperStore, parts: SessionParts) => Promise<T>): Promise<T> {
  const url = clusterUrl(options);
  const parts = toolParts();
  const credentials = readCredentials(process.env.DAYBOOK_METADATA_CREDENTIALS);
  const store = await openZooKeeperStore({ url, clock: parts.clock, credentials, certificates: parts.metadataCertificates });
  try {
    return await task(store, parts);
  } finally {
    await store.close();
  }
}

function clusterUrl({ metadata }: ClusterOptions): string {
  if (metadata === undefined) {
    throw cliErrors.USAGE("specify the cluster: --metadata zk://HOST:PORT/PATH ('daybook cluster' prints its own), or DAYBOOK_METADATA");
  }
  if (metadata.startsWith('zk://')) return metadata;
  throw cliErrors.USAGE(
    `--metadata ${metadata}: this needs a cluster, zk://HOST:PORT/PATH. The data of 'daybook standalone' belongs to its one process: use its topics instead`,
  );
}

/** Aborts when the command is interrupted; `end` gives the signals back. */
export function stopOnInterrupt(): { signal: AbortSignal; end(): void } {
  const stop = new AbortController();
  const abort = (): void => stop.abort();
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, abort);
  return {
    signal: stop.signal,
    end: () => {
      for (const name of ['SIGINT', 'SIGTERM'] as const) process.off(name, abort);
    },
  };
}
