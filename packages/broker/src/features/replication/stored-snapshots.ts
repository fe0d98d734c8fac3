import type { Position } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { sideLogName } from '../../storage/stored-state.ts';
import { StateLog, type StateLogParts } from '../transactions/state-log.ts';
import { type Snapshot, SnapshotHistory, type SnapshotRecord } from './snapshot-history.ts';

export interface StoredSnapshotsParts extends StateLogParts {
  readonly logger: Pick<Logger, 'warn'>;
  readonly log: ManagedLedger;
}

/**
 * Keeps a topic's snapshots in a log beside its own, so that a subscription with a backlog still finds them after a restart.
 * Without that log they stay in memory: losing one only makes a failover repeat more messages.
 */
export class StoredSnapshots {
  readonly history = new SnapshotHistory();
  readonly #parts: StoredSnapshotsParts;
  readonly #opening: Promise<void>;
  #stateLog: StateLog<SnapshotRecord> | undefined;
  #closing: Promise<void> | undefined;
  #isReady = false;
  #hasFailed = false;

  constructor(parts: StoredSnapshotsParts) {
    this.#parts = parts;
    this.#opening = this.#open();
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  add(snapshot: Snapshot, keptFrom: Position | undefined): void {
    if (this.#stateLog === undefined || this.#hasFailed) {
      this.history.apply({ snapshot, keptFrom });
      return;
    }
    this.#stateLog.add({ snapshot, keptFrom });
    void this.#stateLog.flush();
  }

  /** Idempotent, and never rejects. */
  close(): Promise<void> {
    this.#closing ??= this.#opening.then(() => this.#stateLog?.close(new Error('the topic is closed'))).catch((error: unknown) => this.#fail(error));
    return this.#closing;
  }

  async #open(): Promise<void> {
    const { log } = this.#parts;
    try {
      this.#stateLog = await StateLog.open(this.#parts, log, this.history, () => {}, sideLogName(log.name, 'replicationSnapshots'));
      this.#stateLog.onFailure = (error) => this.#fail(error);
    } catch (error) {
      this.#fail(error);
    }
    this.#isReady = true;
  }

  #fail(error: unknown): void {
    const { logger, log } = this.#parts;
    if (!this.#hasFailed) logger.warn({ log: log.name, error }, 'cannot store the snapshots of replicated subscriptions; they stay in memory');
    this.#hasFailed = true;
  }
}
