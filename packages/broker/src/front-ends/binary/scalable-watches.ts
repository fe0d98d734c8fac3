import type { Command } from '@daybook/proto';
import { partitionOf } from '@daybook/proto';
import { scalableNameOf } from '@daybook/proto/internal';
import { inSlices, WakeUp } from '@daybook/runtime/internal';
import { splitNamespaceName } from '../../cluster/policies/names.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { coordinatorsTopic } from '../../common/contract/transactions.ts';
import { checkNamespace, lookUpTopic } from '../shared/lookups.ts';
import { PushedSession, revocation } from './pushed-session.ts';
import { Rejection } from './server-errors.ts';
import { hashOfList, listBytesMax, missingIn } from './topic-lists.ts';

/** A migration and a change of properties wake no watch. */
const relistMs = 10_000;
/** A burst of new topics costs one list in this time. */
const listGapMs = 100;
const filtersBytesMax = 64 * 1024;
const coordinatorsCheckMs = 2000;

/** Commands 76 to 78: the scalable topics of a namespace that have certain properties. */
export class NamespaceWatch extends PushedSession<Command<'WATCH_SCALABLE_TOPICS'>> {
  /** What the client has been sent. */
  #known: readonly string[] = [];

  async open(): Promise<void> {
    const { peer } = this;
    const { broker, clock } = peer.parts;
    const { watchId, namespace, currentHash, propertyFilters = [] } = this.command;
    if (JSON.stringify(propertyFilters).length > filtersBytesMax)
      throw new Rejection('NotAllowedError', `The property filters may have at most ${filtersBytesMax} characters`);
    const target = { tenant: splitNamespaceName(namespace).tenant, namespaceName: namespace };
    await broker.gate.check('namespace consumer', peer.identity, () => target);
    await checkNamespace(broker, namespace);
    const changed = new WakeUp(clock, this.closed);
    this.keep(broker.topics.watch(namespace, () => changed.call()));
    const topics = await this.#list();
    this.#known = topics;
    const hash = await inSlices(clock, target.tenant, hashOfList(topics));
    if (hash !== currentHash && !this.closed.aborted) peer.send('WATCH_SCALABLE_TOPICS_UPDATE', { watchId, snapshot: { topics } });
    this.requires('namespace consumer', target, () => peer.send('WATCH_SCALABLE_TOPICS_UPDATE', { watchId, ...revocation }));
    void this.#follow(changed, target.tenant);
  }

  async #list(): Promise<string[]> {
    const { namespace, propertyFilters = [] } = this.command;
    const filters = propertyFilters.map(({ key, value }) => [key, value] as const);
    const topics = (await this.peer.parts.broker.scalableTopics.list(namespace, filters)).map(scalableNameOf);
    if (topics.reduce((sum, { length }) => sum + length, 0) > listBytesMax) throw topicErrors.LIST_TOO_LARGE(listBytesMax / 1024 / 1024);
    return topics;
  }

  async #follow(changed: WakeUp, tenant: string): Promise<void> {
    const { clock } = this.peer.parts;
    for (await changed.sleep(relistMs); !this.closed.aborted; await changed.sleep(relistMs)) {
      const known = this.#known;
      const topics = await this.#list().catch(() => known);
      const added = await inSlices(clock, tenant, missingIn(known, topics));
      const removed = await inSlices(clock, tenant, missingIn(topics, known));
      this.push(() => {
        // An earlier difference has gone out meanwhile.
        if (this.#known !== known) return changed.call();
        if (added.length + removed.length === 0) return;
        this.#known = topics;
        this.peer.send('WATCH_SCALABLE_TOPICS_UPDATE', { watchId: this.command.watchId, diff: { added, removed } });
      });
      await clock.sleep(listGapMs, this.closed);
    }
  }
}

/** Commands 79 to 81: the brokers of the transaction coordinators. */
export class CoordinatorWatch extends PushedSession<Command<'WATCH_TC_ASSIGNMENTS'>> {
  #shown = '';

  async open(): Promise<void> {
    await this.#update();
    void this.#follow();
  }

  async #follow(): Promise<void> {
    const pause = (): Promise<void> => this.peer.parts.clock.sleep(coordinatorsCheckMs, this.closed);
    // After a failure the client keeps its snapshot. Any broker passes its commands on.
    for (await pause(); !this.closed.aborted; await pause()) await this.#update().catch(() => {});
  }

  async #update(): Promise<void> {
    const { broker } = this.peer.parts;
    const parallelism = await broker.transactions.coordinatorsCount();
    const assignments = [];
    for (let tcId = 0; tcId < parallelism; tcId++) {
      const { brokerId, listener } = await lookUpTopic(broker, partitionOf(coordinatorsTopic, tcId), undefined);
      if (listener === undefined) throw topicErrors.UNAVAILABLE(coordinatorsTopic.full, `its broker ${brokerId} does not serve the binary protocol`);
      assignments.push({ tcId, ...listener });
    }
    const snapshot = { parallelism, assignments };
    if (JSON.stringify(snapshot) === this.#shown) return;
    this.#shown = JSON.stringify(snapshot);
    this.push(() => this.peer.send('WATCH_TC_ASSIGNMENTS_UPDATE', { watchId: this.command.watchId, snapshot }));
  }
}
