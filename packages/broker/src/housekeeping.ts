import type { BrokerApi } from './admin/broker-api.ts';
import { expireSubscriptions } from './admin/operations/expire-subscriptions.ts';
import { balanceTickMs, type LoadBalance } from './cluster/ownership/load-balance.ts';
import type { BrokerContext } from './common/broker-context.ts';
import { attemptEach } from './common/rules/attempt-each.ts';
import { holdIn } from './common/rules/deletion-hold.ts';
import { HealthCheckCleanup } from './topics/registry/health-check-cleanup.ts';
import type { IdleTopics } from './topics/registry/idle-topics.ts';

const roundMs = 60_000;
/** A broker may also give a topic away while none of them comes or goes. */
const backlogsAgeMaxMs = 10 * roundMs;

interface Chore {
  readonly name: string;
  /** Done once in a cluster, by the leader. */
  readonly isLeaders?: true;
  /** It deletes by what the metadata says, so it waits for the release after a reconciliation. */
  readonly deletes?: true;
  /** The default is every round. */
  readonly everyRounds?: number;
  /** The next time is in this round or later. */
  dueRound: number;
  run(stop: AbortSignal): Promise<unknown>;
}

export interface HousekeepingParts extends BrokerContext {
  readonly broker: BrokerApi;
  readonly idle: IdleTopics;
  readonly balance: LoadBalance;
  isLeader(): boolean;
}

/** What a broker looks after without being asked: what another one, or its own last life, began and could not finish, and topics that nobody has loaded. */
export class Housekeeping {
  /** Resolves once the broker stops, and the chores under way have ended. */
  readonly ended: Promise<unknown>;
  readonly #parts: HousekeepingParts;
  #brokersBefore = '';

  constructor(parts: HousekeepingParts) {
    const { broker, idle, balance } = parts;
    const { topics, directory, admin, logs } = broker;
    this.#parts = parts;
    const healthChecks = new HealthCheckCleanup({ ...parts, ledgers: logs });
    const chores: Chore[] = [
      { name: 'deletions of topics', dueRound: 0, run: () => topics.deletions.finishOwn() },
      { name: 'deletions of namespaces', isLeaders: true, deletes: true, everyRounds: 10, dueRound: 0, run: () => directory.finishDeletions() },
      { name: 'split bundles', dueRound: 1, run: () => topics.unloadSplitBundles() },
      { name: 'compaction', deletes: true, dueRound: 1, run: async () => topics.compactDue() },
      { name: 'space of idle topics', dueRound: 0, run: (stop) => idle.trim(stop) },
      { name: 'redrives', dueRound: 0, run: () => idle.resumeRedrives() },
      { name: 'offloaded topics', dueRound: 0, run: (stop) => idle.loadOffloaded(stop) },
      { name: 'backlogs of idle topics', dueRound: 0, run: (stop) => this.#readBacklogs(stop) },
      { name: 'health-check topics', isLeaders: true, everyRounds: 5, dueRound: 1, run: (stop) => healthChecks.run(stop) },
      // What this broker's last life left is old enough by then to be told from what is being made.
      { name: 'unnamed ledgers', isLeaders: true, deletes: true, everyRounds: 60, dueRound: 2, run: (stop) => logs.removeUnnamedLedgers(stop) },
    ];
    // In loops of their own, so that a slow bucket or an unavailable partition delays no other task.
    const unfinished: Chore = { name: 'operations on topics', dueRound: 0, run: () => admin.operations.completeAll() };
    const expiry: Chore = { name: 'unused subscriptions', dueRound: 1, run: () => expireSubscriptions(parts, admin) };
    const space: Chore = { name: 'expiry of idle topics', dueRound: 1, run: (stop) => idle.expire(stop) };
    const retention: Chore = { name: 'default retention', dueRound: 1, run: (stop) => this.#checkRetention(stop) };
    const objects: Chore = {
      name: 'unlisted objects',
      isLeaders: true,
      deletes: true,
      everyRounds: 5,
      dueRound: 0,
      run: () => logs.removeUnlistedObjects(),
    };
    const erasure: Chore = { name: 'erasure', isLeaders: true, deletes: true, everyRounds: 60, dueRound: 10, run: () => broker.erasure.sweepIfDue() };
    const copies: Chore = { name: 'revocations', isLeaders: true, everyRounds: 10, dueRound: 1, run: () => broker.revocationCopies.updateAll() };
    const placement: Chore = { name: 'load balancing', dueRound: 0, run: () => balance.tick(parts.isLeader()) };
    const loops = [chores, [unfinished], [expiry], [space], [retention], [objects], [erasure], [copies]].map((loop) => this.#run(loop, roundMs));
    this.ended = Promise.all([...loops, this.#run([placement], balanceTickMs)]);
  }

  async #run(chores: readonly Chore[], pauseMs: number): Promise<void> {
    const { clock, logger, isLeader, broker, stop } = this.#parts;
    const isDeletionHeld = (): boolean => holdIn(broker.policies) === 'held';
    for (let round = 0; !stop.aborted; round++) {
      for (const chore of chores) {
        if (stop.aborted || round < chore.dueRound || (chore.isLeaders && !isLeader()) || (chore.deletes && isDeletionHeld())) continue;
        try {
          await chore.run(stop);
          chore.dueRound = round + (chore.everyRounds ?? 1);
        } catch (error) {
          logger.info({ chore: chore.name, error }, 'a housekeeping task failed; retrying in a minute');
        }
      }
      await clock.sleep(pauseMs, stop);
    }
  }

  /** A timer for each topic would keep an idle broker busy. */
  async #checkRetention(stop: AbortSignal): Promise<void> {
    const due = [...this.#parts.broker.topics.loaded()].filter(({ isRetentionDue }) => isRetentionDue);
    await attemptEach(due, async (topic) => {
      if (!stop.aborted && topic.state === 'open') await topic.checkAges();
    });
  }

  /** With the brokers that are up changes which of them answers for a topic. */
  async #readBacklogs(stop: AbortSignal): Promise<void> {
    const { broker } = this.#parts;
    const { topics } = broker;
    const { idleBacklogs } = topics;
    const brokers = (await broker.liveBrokers()).join();
    if (brokers === this.#brokersBefore && idleBacklogs.ageMs < backlogsAgeMaxMs) await idleBacklogs.readUnknown(stop);
    else await idleBacklogs.readAll(stop, (name) => topics.isLoaded(name));
    this.#brokersBefore = brokers;
  }
}
