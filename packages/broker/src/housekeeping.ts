import type { MetadataStore } from '@daybook/metadata';
import type { Clock, Logger } from '@daybook/runtime';
import type { ClusterAdmin } from './admin/operations/cluster-admin.js';
import type { ClusterErasure } from './admin/operations/erasure.js';
import type { RevocationCopies } from './cluster/auth/revocation-copies.js';
import { balanceTickMs, type LoadBalance } from './cluster/ownership/load-balance.js';
import type { StoredDirectory } from './cluster/policies/directory.js';
import { attemptEach } from './common/rules/attempt-each.js';
import type { ManagedLedgers } from './storage/managed-ledger-api.js';
import { HealthCheckCleanup } from './topics/registry/health-check-cleanup.js';
import type { IdleTopics } from './topics/registry/idle-topics.js';
import type { ServedTopics } from './topics/registry/topics.js';

const roundMs = 60_000;
/** A broker may also give a topic away while none of them comes or goes. */
const backlogsAgeMaxMs = 10 * roundMs;

interface Chore {
  readonly name: string;
  /** Done once in a cluster, by the leader. */
  readonly isLeaders: boolean;
  /** It deletes by what the metadata says, so it waits for the release after a reconciliation. */
  readonly deletes?: true;
  readonly everyRounds: number;
  /** The next time is in this round or later. */
  dueRound: number;
  run(stop: AbortSignal): Promise<unknown>;
}

export interface HousekeepingParts {
  clock: Clock;
  store: MetadataStore;
  logger: Logger;
  topics: ServedTopics;
  idle: IdleTopics;
  directory: StoredDirectory;
  ledgers: ManagedLedgers;
  admin: ClusterAdmin;
  erasure: Pick<ClusterErasure, 'sweepIfDue'>;
  balance: LoadBalance;
  revocationCopies: Pick<RevocationCopies, 'updateAll'>;
  isLeader: () => boolean;
  isDeletionHeld: () => boolean;
  liveBrokers: () => Promise<readonly string[]>;
}

/** What a broker looks after without being asked: what another one, or its own last life, began and could not finish, and topics that nobody has loaded. */
export class Housekeeping {
  readonly #parts: HousekeepingParts;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  #brokersBefore = '';

  constructor(parts: HousekeepingParts) {
    const { topics, idle, directory, ledgers, balance, admin } = parts;
    this.#parts = parts;
    const healthChecks = new HealthCheckCleanup(parts);
    const chores: Chore[] = [
      { name: 'deletions of topics', isLeaders: false, everyRounds: 1, dueRound: 0, run: () => topics.deletions.finishOwn() },
      { name: 'deletions of namespaces', isLeaders: true, deletes: true, everyRounds: 10, dueRound: 0, run: () => directory.finishDeletions() },
      { name: 'split bundles', isLeaders: false, everyRounds: 1, dueRound: 1, run: () => topics.unloadSplitBundles() },
      { name: 'compaction', isLeaders: false, deletes: true, everyRounds: 1, dueRound: 1, run: async () => topics.compactDue() },
      { name: 'space of idle topics', isLeaders: false, everyRounds: 1, dueRound: 0, run: (stop) => idle.trim(stop) },
      { name: 'redrives', isLeaders: false, everyRounds: 1, dueRound: 0, run: () => idle.resumeRedrives() },
      { name: 'offloaded topics', isLeaders: false, everyRounds: 1, dueRound: 0, run: (stop) => idle.loadOffloaded(stop) },
      { name: 'backlogs of idle topics', isLeaders: false, everyRounds: 1, dueRound: 0, run: (stop) => this.#readBacklogs(stop) },
      { name: 'health-check topics', isLeaders: true, everyRounds: 5, dueRound: 1, run: (stop) => healthChecks.run(stop) },
      // What this broker's last life left is old enough by then to be told from what is being made.
      { name: 'unnamed ledgers', isLeaders: true, deletes: true, everyRounds: 60, dueRound: 2, run: (stop) => ledgers.removeUnnamedLedgers(stop) },
    ];
    // In loops of their own, so that a slow bucket or an unavailable partition delays no other task.
    const unfinished: Chore = {
      name: 'operations on topics',
      isLeaders: false,
      everyRounds: 1,
      dueRound: 0,
      run: () => admin.operations.completeAll(),
    };
    const expiry: Chore = { name: 'unused subscriptions', isLeaders: false, everyRounds: 1, dueRound: 1, run: () => admin.expireSubscriptions() };
    const space: Chore = { name: 'expiry of idle topics', isLeaders: false, everyRounds: 1, dueRound: 1, run: (stop) => idle.expire(stop) };
    const retention: Chore = { name: 'default retention', isLeaders: false, everyRounds: 1, dueRound: 1, run: (stop) => this.#checkRetention(stop) };
    const objects: Chore = {
      name: 'unlisted objects',
      isLeaders: true,
      deletes: true,
      everyRounds: 5,
      dueRound: 0,
      run: () => ledgers.removeUnlistedObjects(),
    };
    const erasure: Chore = { name: 'erasure', isLeaders: true, deletes: true, everyRounds: 60, dueRound: 10, run: () => parts.erasure.sweepIfDue() };
    const copies: Chore = { name: 'revocations', isLeaders: true, everyRounds: 10, dueRound: 1, run: () => parts.revocationCopies.updateAll() };
    const placement: Chore = { name: 'load balancing', isLeaders: false, everyRounds: 1, dueRound: 0, run: () => balance.tick(parts.isLeader()) };
    const loops = [chores, [unfinished], [expiry], [space], [retention], [objects], [erasure], [copies]].map((loop) => this.#run(loop, roundMs));
    this.#running = Promise.all([...loops, this.#run([placement], balanceTickMs)]).then(() => undefined);
  }

  /** Waits for what it is at. */
  close(): Promise<void> {
    this.#stop.abort();
    return this.#running;
  }

  async #run(chores: readonly Chore[], pauseMs: number): Promise<void> {
    const { clock, logger, isLeader, isDeletionHeld } = this.#parts;
    const { signal } = this.#stop;
    for (let round = 0; !signal.aborted; round++) {
      for (const chore of chores) {
        if (signal.aborted || round < chore.dueRound || (chore.isLeaders && !isLeader()) || (chore.deletes && isDeletionHeld())) continue;
        try {
          await chore.run(signal);
          chore.dueRound = round + chore.everyRounds;
        } catch (error) {
          logger.info({ chore: chore.name, error }, 'a housekeeping task failed; retrying in a minute');
        }
      }
      await clock.sleep(pauseMs, signal);
    }
  }

  /** A timer for each topic would keep an idle broker busy. */
  async #checkRetention(stop: AbortSignal): Promise<void> {
    const due = [...this.#parts.topics.loaded()].filter(({ isRetentionDue }) => isRetentionDue);
    await attemptEach(due, async (topic) => {
      if (!stop.aborted && topic.state === 'open') await topic.checkAges();
    });
  }

  /** With the brokers that are up changes which of them answers for a topic. */
  async #readBacklogs(stop: AbortSignal): Promise<void> {
    const { topics, liveBrokers } = this.#parts;
    const { idleBacklogs } = topics;
    const brokers = (await liveBrokers()).join();
    if (brokers === this.#brokersBefore && idleBacklogs.ageMs < backlogsAgeMaxMs) await idleBacklogs.readUnknown(stop);
    else await idleBacklogs.readAll(stop, (name) => topics.isLoaded(name));
    this.#brokersBefore = brokers;
  }
}
