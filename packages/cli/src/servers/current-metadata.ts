import { clusterErrors, type MetadataStore, metadataErrors, paths } from '@daybook/metadata';
import { callRoll, RollbackGuard, readRollback } from '@daybook/metadata/internal';
import { DaybookError, Lifecycle } from '@daybook/runtime';
import { untilAskedToEnd } from '../common/life.ts';
import { type ConnectOptions, connectLedgers, type SessionParts } from '../members/connect-ledgers.ts';
import type { MetadataConfig, WaitingRoom } from './waiting-room.ts';

export interface MetadataWait {
  parts: SessionParts;
  room: Pick<WaitingRoom, 'waitFor'>;
  /** Only bookies found clusters: a broker cannot tell a new cluster from a ZooKeeper that lost its data. */
  needsCluster?: boolean;
  /** Whether this process reconciles a rollback that an operator has accepted. */
  reconciles?: Pick<ConnectOptions, 'connect'>;
}

const pollMs = 250;

/** Waits until no rollback is pending. */
export async function awaitCurrentMetadata(store: MetadataStore, wait: MetadataWait): Promise<void> {
  for (let obstacle = await obstacleIn(store, wait); obstacle !== undefined; obstacle = await obstacleIn(store, wait)) {
    await wait.room.waitFor(obstacle);
    await wait.parts.clock.sleep(pollMs);
  }
}

/** Autorecovery's own session, which ends with `lifecycle`. */
export async function openRepairMetadata(
  lifecycle: Lifecycle,
  { parts, room, config }: { parts: SessionParts; room: WaitingRoom; config: MetadataConfig },
): Promise<RollbackGuard> {
  const store = await room.awaitMetadata(config);
  lifecycle.onClose('metadata', () => store.close());
  await awaitCurrentMetadata(store, { parts, room });
  return new RollbackGuard(store, parts.clock);
}

async function obstacleIn(store: MetadataStore, { parts, reconciles, needsCluster = false }: MetadataWait): Promise<DaybookError | undefined> {
  try {
    if (needsCluster && (await store.get(paths.instanceId)) === undefined) return clusterErrors.NO_CLUSTER();
    if ((await readRollback(store)) === undefined) await callRoll(store, parts.clock);
    const rollback = await readRollback(store);
    if (rollback === undefined) return undefined;
    if (!rollback.isAccepted || reconciles === undefined) return clusterErrors.METADATA_OLDER(rollback.why);
    await reconcileAndLog({ parts, store, ...reconciles });
    return undefined;
  } catch (error) {
    if (!(error instanceof DaybookError) || error.retry === 'never') throw error;
    return error;
  }
}

async function reconcileAndLog(options: ConnectOptions): Promise<void> {
  const { parts, store } = options;
  const { describeReconciliation, reconcile } = await import('@daybook/broker/internal');
  const lifecycle = new Lifecycle();
  try {
    const result = await reconcile({ ...parts, store, ...(await connectLedgers(lifecycle, options)) });
    for (const line of result === undefined ? [] : describeReconciliation(result)) parts.logger.warn({}, line);
  } finally {
    await lifecycle.close();
  }
}

/** One period of service, from connecting to the metadata until a rollback or the end of the process. */
export interface Service {
  /** Absent for a bookie, which keeps running during a rollback. */
  readonly store?: RollbackGuard;
  /** Called when the process is asked to end, before the service is closed. */
  onEnd?(): Promise<void>;
}

/**
 * Runs a service until `ended` resolves. After a rollback it starts afresh, because all that it has cached is wrong.
 * A start that loses the metadata store is repeated: the first start of a process for `startTimeoutMs`, any other without a limit.
 */
export async function serveAcrossRollbacks(
  { clock, logger }: Pick<SessionParts, 'clock' | 'logger'>,
  start: (lifecycle: Lifecycle) => Promise<Service>,
  { ended, startTimeoutMs = 0 }: { ended?: Promise<unknown>; startTimeoutMs?: number },
): Promise<void> {
  const deadlineMs = clock.monoMs() + startTimeoutMs;
  // Until the first start has succeeded, a signal ends the process at once.
  for (let end = ended; ;) {
    const lifecycle = new Lifecycle();
    let halt: Error | undefined;
    let service: Service | undefined;
    try {
      service = await Promise.race([start(lifecycle), ...(end === undefined ? [] : [end.then(() => undefined)])]);
      if (service === undefined) return;
      end ??= untilAskedToEnd();
      halt = await Promise.race([end.then(() => undefined), ...(service.store === undefined ? [] : [service.store.halted])]);
      if (halt === undefined) return await service.onEnd?.();
      logger.error({}, halt.message);
    } catch (error) {
      // A failure while shutting down must not start the service again.
      if (service !== undefined) throw error;
      if (error instanceof Error && clusterErrors.METADATA_OLDER.is(error.cause)) halt = error.cause;
      else if (metadataErrors.UNAVAILABLE.is(error) && (end !== undefined || clock.monoMs() < deadlineMs)) {
        halt = error;
        logger.warn({ error }, 'the metadata store is not responding; retrying');
        await clock.sleep(pollMs);
      } else throw error;
    } finally {
      await lifecycle.close().catch((error: unknown) => {
        if (halt === undefined) throw error;
      });
    }
  }
}
