import { defineCheck } from '../../checks.js';
import { Archive, isUser, limitMs } from '../../model/sending/archive.js';
import { Disks } from '../../model/sending/disks.js';
import { storedIn } from '../../model/sending/stored.js';
import { type Topic, Topics } from '../../model/topics.js';
import type { StepKind, Tenant } from '../../program.js';
import type { Part, World } from '../../world.js';
import { keys, userToken } from './senders.js';

/* Retention depends on all subscriptions of a topic, so it has a topic of its own. Events happen between these steps, and not during them. */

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
const subscriptions = ['billing', 'shipping', 'ann', 'bob'];
const operations = ['send', 'subscribe', 'subscribe at end', 'consume', 'skip', 'unsubscribe', 'ttl', 'retention', 'terminate'] as const;

/** With a key or a subscription. */
type Operation = readonly [(typeof operations)[number], string];

class Keeper {
  readonly #world: World;
  readonly #topic: Topic;
  readonly #model: Archive = new Archive();

  constructor(world: World, topic: Topic) {
    this.#world = world;
    this.#topic = topic;
  }

  async perform([operation, name]: Operation): Promise<void> {
    const [world, model, { path, shape }] = [this.#world, this.#model, this.#topic];
    const { admin } = world;
    const exists = model.backlogs.has(name);
    if (model.isTerminated) return;
    if (operation === 'send') {
      const text = world.part(Topics).nextMessageName();
      await world.operator.producer(this.#topic.name).send(text, { key: name });
      model.stored(text, name, world.nowMs);
    } else if (operation.startsWith('subscribe') && !exists) {
      const isAtEnd = operation === 'subscribe at end' && !isUser(name);
      await this.#receive(name, { prefetchCount: 0, ...(isAtEnd && { start: 'latest' }) }, false);
      model.subscribed(name, isAtEnd, world.nowMs);
    } else if (operation === 'consume' && exists) await this.#consume(name);
    else if (operation === 'skip' && exists) {
      await admin.post(`${path}/subscription/${name}/skip_all`);
      model.cleared(name, world.nowMs);
    } else if (operation === 'unsubscribe' && exists) {
      await admin.delete(`${path}/subscription/${name}?force=true`);
      model.unsubscribed(name, world.nowMs);
    } else if (operation === 'ttl') {
      await admin.post(`${path}/messageTTL`, limitMs / 1000);
      model.hasTtl = true;
    } else if (operation === 'retention') {
      await admin.post(`${path}/retention`, { retentionTimeInMinutes: limitMs / 60_000, retentionSizeInMB: -1 });
      model.hasRetention = true;
    } else if (operation === 'terminate' && model.messages.length > 0) {
      await admin.post(`${path}/terminate${shape === 'partitioned' ? '/partitions' : ''}`);
      model.isTerminated = true;
    }
  }

  async audit(): Promise<void> {
    const [world, model] = [this.#world, this.#model];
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
    const newcomers = model.backlogs.size === 0 ? ['auditing'] : keys;
    for (const name of newcomers) await this.perform(['subscribe', name]);
    for (const name of model.backlogs.keys()) await this.#consume(name);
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
    const [world, model] = [this.#world, this.#model];
    const backlog = model.backlogs.get(subscription) ?? [];
    const expired = backlog.filter((message) => model.hasExpired(message, world.nowMs));
    if (expired.length > 0) await world.clock.sleep(120_000);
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
    const [world, { name: topic, tenant }] = [this.#world, this.#topic];
    const permission = { topic, actions: ['consume'], subscriptions: ['{role}'], filter: 'key = $role' };
    const token = isUser(subscription) ? userToken(subscription, permission) : world.serviceToken(tenant);
    const client = world.device('operator').client({ token });
    const consumer = await client.consumer(topic, subscription, { type: 'Shared', ...options });
    const names: string[] = [];
    while (consumes) {
      const message = await consumer.receive({ timeoutMs: 3000 });
      if (message === undefined) break;
      names.push(message.text);
      message.ack();
    }
    await client.close();
    return names;
  }
}

class Keepers implements Part {
  readonly #world: World;
  readonly #byTenant: Map<Tenant, Keeper> = new Map();

  constructor(world: World) {
    this.#world = world;
  }

  async perform(tenant: Tenant, list: readonly Operation[]): Promise<void> {
    const world = this.#world;
    await this.#calm();
    const keeper = this.#byTenant.get(tenant) ?? new Keeper(world, await world.part(Topics).add(tenant, 'archive'));
    this.#byTenant.set(tenant, keeper);
    for (const operation of list) await keeper.perform(operation);
    // A broker's failure undoes the latest acknowledgements.
    await world.clock.sleep(3000);
  }

  async finish(): Promise<void> {
    await this.#calm();
    await Promise.all(Array.from(this.#byTenant.values(), (keeper) => keeper.audit()));
  }

  async #calm(): Promise<void> {
    await this.#world.until(() => this.#world.isCalm(this.#world.nowMs - 15_000), Number.POSITIVE_INFINITY);
  }
}

export const keep: StepKind<{ readonly tenant: Tenant; readonly list: readonly Operation[] }> = {
  name: 'keep',
  role: 'feature',
  weight: 2,
  needs: ['days-pass'],
  isExclusive: true,
  draw({ tenant, pick, integer, random }) {
    const drawOne = (): Operation => {
      const operation = pick(random.chance(0.15) ? operations : (['send', 'send', 'subscribe', 'consume', 'consume', 'unsubscribe'] as const));
      return [operation, pick(operation === 'send' ? keys : subscriptions)];
    };
    return { tenant, list: Array.from({ length: integer(1, 5) }, drawOne) };
  },
  run: (world, { tenant, list }) => world.part(Keepers).perform(tenant, list),
  print: ({ tenant, list }) => `// On ${tenant}/shop/archive, in turn: ${list.map((operation) => operation.join(' ')).join(', ')}.`,
};
