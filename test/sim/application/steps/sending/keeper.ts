import { defineCheck } from '../../checks.ts';
import { Archive, isUser, limitMs } from '../../model/sending/archive.ts';
import { Disks } from '../../model/sending/disks.ts';
import { storedIn } from '../../model/sending/stored.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { World } from '../../world.ts';
import { keys, userToken } from './senders.ts';

const quotaRefuses = defineCheck('quota-ignored', 'limits.md', 'messages fail with `send-error:8`; new producers get 503');
const spaceIsFreed = defineCheck('space-not-freed', 'retention.md', 'Consumed and skipped messages then go at once.');
const keptStays = defineCheck('kept-lost', 'retention.md', 'Waiting and owed messages never give way.');
const dueArrives = defineCheck('waiting-not-delivered', 'concepts.md', "A topic's first subscription gets the messages that have waited for it");
const consumedStays = defineCheck('consumed-returns', 'retention.md', 'What was consumed stays consumed when its subscriptions are deleted.');
const limitsApply = defineCheck('kept-too-long', 'retention.md', 'No client has to be connected: limits take effect within two minutes, or twelve');
const namedStays = defineCheck('topic-deleted', 'retention.md', 'was created by name, unless it has `inactiveTopicPolicies` of its own;');
const terminatedGoes = defineCheck(
  'terminated-stays',
  'retention.md',
  'A terminated topic of any shape is deleted, with its subscriptions and settings',
);

/** The twelve minutes of a limit, and those of an inactive topic. */
const deadlineMinutes = 15;
const limitsApplyMs = 120_000;
const matchedMs = 1000;
export const operations = [
  'send',
  'subscribe',
  'subscribe at end',
  'consume',
  'drain',
  'skip',
  'unsubscribe',
  'ttl',
  'retention',
  'evict',
  'exceed quota',
  'fill disks',
  'terminate',
] as const;

/** With a key or a subscription. */
export type Operation = readonly [(typeof operations)[number], string];

/** Acts on a topic that nothing else uses, and compares what that keeps with the model. */
export class Keeper {
  readonly #world: World;
  readonly #topic: Topic;
  readonly #model: Archive = new Archive();

  constructor(world: World, topic: Topic) {
    this.#world = world;
    this.#topic = topic;
  }

  async perform([operation, name]: Operation): Promise<void> {
    if (this.#model.isTerminated) return;
    if (operation === 'send') return this.#send(name);
    if (operation === 'subscribe' || operation === 'subscribe at end') return this.#subscribe(name, operation !== 'subscribe' && !isUser(name));
    if (operation === 'consume' || operation === 'skip' || operation === 'unsubscribe') return this.#release(operation, name);
    if (operation === 'drain') return this.#drain();
    if (operation === 'exceed quota') return this.#exceedQuota(name);
    if (operation === 'fill disks') return this.#fillDisks();
    return this.#configure(operation);
  }

  async audit(): Promise<void> {
    const world = this.#world;
    const model = this.#model;
    const overdue = model.messages.filter((message) => model.mustGo(message, world.nowMs));
    const mustBeDeleted = model.isTerminated && overdue.length === model.messages.length;
    const lateIn = (names: string[] | undefined): string[] => overdue.flatMap(({ name }) => (names?.includes(name) ? name : []));
    let names = await this.#storedNames();
    for (let minute = 0; minute < deadlineMinutes && (lateIn(names).length > 0 || (mustBeDeleted && names !== undefined)); minute++) {
      await world.clock.sleep(60_000);
      names = await this.#storedNames();
    }
    const { shortUntilMs } = world.part(Disks);
    const lost = model.messages.filter((message) => model.mustStay(message, world.nowMs, shortUntilMs) && !names?.includes(message.name));
    world.check(keptStays, lost.length === 0, () => `${this.#topic.name} has lost ${JSON.stringify(lost)}`);
    world.check(limitsApply, lateIn(names).length === 0, () => `${this.#topic.name} still holds ${lateIn(names)}`);
    world.check(namedStays, model.isTerminated || names !== undefined, () => `${this.#topic.name} was deleted`);
    world.check(terminatedGoes, !mustBeDeleted || names === undefined, () => `${this.#topic.name} still exists`);
    if (names === undefined || model.isTerminated) return;
    await this.#drain();
  }

  async #send(key: string): Promise<void> {
    const world = this.#world;
    const text = world.part(Topics).nextMessageName();
    await world.operator.producer(this.#topic.name).send(text, { key });
    this.#model.stored(text, key, world.nowMs);
  }

  async #subscribe(name: string, isAtEnd: boolean): Promise<void> {
    if (this.#model.backlogs.has(name)) return;
    // "A message stops waiting shortly after a user's filter has matched it."
    if (!isUser(name) && this.#model.backlogs.size > 0) await this.#world.clock.sleep(matchedMs);
    await this.#receive(name, { prefetchCount: 0, ...(isAtEnd && { start: 'latest' }) }, false);
    this.#model.subscribed(name, isAtEnd, this.#world.nowMs);
  }

  async #release(operation: 'consume' | 'skip' | 'unsubscribe', name: string): Promise<void> {
    const world = this.#world;
    const model = this.#model;
    const path = `${this.#topic.path}/subscription/${name}`;
    if (!model.backlogs.has(name)) return;
    if (operation === 'consume') return this.#consume(name);
    await (operation === 'skip' ? world.admin.post(`${path}/skip_all`) : world.admin.delete(`${path}?force=true`));
    model[operation === 'skip' ? 'cleared' : 'unsubscribed'](name, world.nowMs);
  }

  /** Everything that waits or is owed is consumed. */
  async #drain(): Promise<void> {
    const { backlogs } = this.#model;
    for (const name of backlogs.size === 0 ? ['auditing'] : keys) await this.#subscribe(name, false);
    for (const name of backlogs.keys()) await this.#consume(name);
  }

  async #configure(operation: 'ttl' | 'retention' | 'evict' | 'terminate'): Promise<void> {
    const world = this.#world;
    const model = this.#model;
    const { path, shape } = this.#topic;
    if (operation === 'ttl') {
      await world.admin.post(`${path}/messageTTL`, limitMs / 1000);
      model.hasTtl = true;
    } else if (operation === 'retention') {
      await world.admin.post(`${path}/retention`, { retentionTimeInMinutes: limitMs / 60_000, retentionSizeInMB: -1 });
      model.hasRetention = true;
    } else if (operation === 'evict') {
      await world.admin.post(`${path}/backlogQuota`, { limitSize: 0, policy: 'consumer_backlog_eviction' });
      model.evicted(world.nowMs);
      await this.#storedNames();
      await world.clock.sleep(limitsApplyMs);
      await world.admin.delete(`${path}/backlogQuota`);
    } else if (model.messages.length > 0) {
      await world.admin.post(`${path}/terminate${shape === 'partitioned' ? '/partitions' : ''}`);
      model.isTerminated = true;
    }
  }

  /** Each partition has its own quota, and a key may have moved. */
  async #exceedQuota(key: string): Promise<void> {
    const world = this.#world;
    const { path, shape } = this.#topic;
    if (shape !== 'plain' || !this.#model.hasBacklog(key, world.nowMs)) return;
    await world.admin.post(`${path}/backlogQuota`, { limitSize: 1, policy: 'producer_exception' });
    await world.clock.sleep(1000);
    const error = await this.#send(key).catch((refusal: Error) => refusal);
    world.check(quotaRefuses, error !== undefined, () => `${this.#topic.name} has accepted a message above its backlog quota`);
    await world.admin.delete(`${path}/backlogQuota`);
    await world.clock.sleep(5000);
  }

  async #fillDisks(): Promise<void> {
    const world = this.#world;
    const model = this.#model;
    // Only closed ledgers are freed.
    await world.admin.put(`${this.#topic.path}/unload`);
    await this.#storedNames();
    await world.part(Disks).fill(false, limitsApplyMs);
    const isConsumed = !model.hasRetention && model.messages.every(({ releasedMs, isCleared }) => releasedMs !== undefined && isCleared);
    const names = (await this.#storedNames()) ?? [];
    world.check(spaceIsFreed, !isConsumed || names.length === 0, () => `${this.#topic.name} keeps ${names} on nearly full disks`);
  }

  /** Undefined if the topic does not exist. */
  async #storedNames(): Promise<string[] | undefined> {
    try {
      return (await storedIn(this.#world, this.#topic)).map(({ name }) => name);
    } catch (error) {
      if ((error as { status?: number }).status === 404) return undefined;
      throw error;
    }
  }

  async #consume(subscription: string): Promise<void> {
    const world = this.#world;
    const model = this.#model;
    const backlog = model.backlogs.get(subscription) ?? [];
    const expired = backlog.filter((message) => model.hasExpired(message, world.nowMs));
    if (expired.length > 0) await world.clock.sleep(limitsApplyMs);
    const names = await this.#receive(subscription, {}, true);
    const missing = backlog.filter((message) => model.isCertain(message, world.nowMs) && !names.includes(message.name));
    const extra = names.filter((name) => !backlog.some((message) => message.name === name));
    const late = expired.filter(({ name }) => names.includes(name));
    world.check(dueArrives, missing.length === 0, () => `${subscription} did not get ${missing.map(({ name }) => name)}`);
    world.check(consumedStays, extra.length === 0, () => `${subscription} got ${extra}, which it was not due`);
    world.check(limitsApply, late.length === 0, () => `${subscription} got ${late.map(({ name }) => name)}, which had expired`);
    model.cleared(subscription, world.nowMs);
  }

  async #receive(subscription: string, options: object, consumes: boolean): Promise<string[]> {
    const world = this.#world;
    const { name: topic, tenant } = this.#topic;
    const permission = { topic, actions: ['consume'], subscriptions: ['{role}'], filter: 'key = $role' };
    const token = isUser(subscription) ? userToken(subscription, permission) : world.serviceToken(tenant);
    const client = world.device('operator').client({ token });
    const names: string[] = [];
    const receiveAll = async (): Promise<void> => {
      const consumer = await client.consumer(topic, subscription, { type: 'Shared', ...options });
      while (consumes) {
        const message = await consumer.receive({ timeoutMs: 3000 });
        if (message === undefined) break;
        names.push(message.text);
        message.ack();
      }
    };
    // Another step may revoke the user for a while.
    await world.persist(receiveAll, ({ message }) => message.includes('has been revoked'));
    await client.close();
    return names;
  }
}
