import type { Client, Consumer, ConsumerMessage, Producer } from '@daybook/client';
import { type Check, defineCheck } from '../../checks.ts';
import type { StorageKind } from '../../machines/storage/storage.ts';
import { keysOfTenant, keysOfTopic } from '../../machines/stored-state.ts';
import { signToken, superuser } from '../../machines/tokens.ts';
import { checkDeclaredState } from '../../model/declared-state.ts';
import { Topics } from '../../model/topics.ts';
import type { Shape, StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import { kill, restart } from '../faults.ts';
import { addPartition, type Changed, convert, merge, offload, split, unload } from '../layouts.ts';

/* An operator's task needs a namespace and a tenant to itself. Changes that no user may notice happen between its parts. */

const countsAreExact = defineCheck('subscription-stats', 'reference/diagnosis.md', '`backlogMessages` is exact');
const tenantGoes = defineCheck('tenant-stays', 'retention.md', 'which is disabled by default, deletes all its topics.');

const stateGoes = defineCheck('deleted-state-stays', 'retention.md', 'Deletes its messages, subscriptions, policies, grants and schema.');

const changeNames = ['split', 'split', 'merge', 'convert', 'unload', 'offload', 'trim', 'restart', 'kill'] as const;
type Change = (typeof changeNames)[number];

/** These policies of the namespace must not change which messages are kept or delivered. */
const harmlessPolicies = {
  publishRate: { publishThrottlingRateInMsg: 5, publishThrottlingRateInByte: -1 },
  dispatchRate: { dispatchThrottlingRateInMsg: 4, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 1 },
  subscriptionDispatchRate: { dispatchThrottlingRateInMsg: 3, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 1 },
  deduplication: true,
  inactiveTopicPolicies: {
    deleteWhileInactive: true,
    maxInactiveDurationSeconds: 60,
    inactiveTopicDeleteMode: 'delete_when_subscriptions_caught_up',
  },
} as const;
type HarmlessPolicy = keyof typeof harmlessPolicies;

export const unlimited: object = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
export const noRetention: object = { retentionTimeInMinutes: 0, retentionSizeInMB: 0 };

interface Task {
  /** The sandbox's topic has the shape of this tenant's. */
  readonly tenant: Tenant;
  readonly variant: string;
  readonly changes: readonly Change[];
  readonly policies: readonly HarmlessPolicy[];
  /** The task has a cluster to itself, with this storage. */
  readonly storage?: StorageKind;
}

interface Stats {
  readonly storageSize: number;
  readonly partitions?: object;
  readonly subscriptions: Record<string, { readonly backlogMessages: number; readonly durable: boolean; readonly consumers: readonly object[] }>;
}

/** A topic in a tenant of its own. */
export class Sandbox implements Changed {
  readonly world: World;
  readonly tenant: string;
  readonly name: string;
  readonly path: string;
  readonly namespacePath: string;
  readonly client: Client;
  shape: Shape;
  hasGrown: boolean = false;
  readonly #changes: Change[];
  #producer: Producer | undefined;
  #isDeleted: boolean = false;

  constructor(world: World, tenant: string, shape: Shape, changes: readonly Change[]) {
    this.world = world;
    this.tenant = tenant;
    this.name = `${tenant}/own/events`;
    this.path = `persistent/${this.name}`;
    this.namespacePath = `namespaces/${tenant}/own`;
    this.client = world.device('operator').client({ token: signToken({ sub: superuser }) });
    this.shape = shape;
    this.#changes = [...changes];
  }

  async create(policies: readonly HarmlessPolicy[]): Promise<void> {
    const { admin } = this.world;
    await admin.put(`tenants/${this.tenant}`, { allowedClusters: await admin.get('clusters') });
    await admin.put(this.namespacePath);
    for (const policy of policies) await admin.post(`${this.namespacePath}/${policy}`, harmlessPolicies[policy]);
    await this.world.part(Topics).createTopic(this);
  }

  async delete(): Promise<void> {
    const { admin } = this.world;
    if (this.#isDeleted) return;
    this.#isDeleted = true;
    await this.client.close();
    await this.deleteByForce(`tenants/${this.tenant}`);
    await this.expect(tenantGoes, 'the status of the deleted tenant', () => statusOf(admin.get(`tenants/${this.tenant}`)), 404);
    await this.expect(stateGoes, 'the keys of the deleted tenant', () => keysOfTenant(this.world.storage, this.tenant), []);
  }

  /** Of a tenant or a namespace. */
  async deleteByForce(path: string): Promise<void> {
    const { admin } = this.world;
    for (const what of ['Namespace', 'Tenant']) await admin.post(`brokers/configuration/forceDelete${what}Allowed/true`);
    await this.world.clock.sleep(1000);
    await this.world.persist(() => admin.delete(`${path}?force=true`));
  }

  /** It closes the producer, which would create the topic again. */
  async deleteTopic(): Promise<void> {
    const { path, name } = this;
    await this.#producer?.close();
    await this.world.admin.delete(`${{ plain: path, partitioned: `${path}/partitions`, scalable: `scalable/${name}` }[this.shape]}?force=true`);
    await this.expect(stateGoes, 'the keys after its deletion', () => keysOfTopic(this.world.storage, name), []);
  }

  /** The caller makes the remaining changes itself. */
  takeChanges(): Change[] {
    return this.#changes.splice(0);
  }

  /** Makes the next change. A split adds a partition to a partitioned topic, and a change that does not suit the shape is an unload. */
  async change(change: Change | undefined = this.#changes.shift()): Promise<void> {
    const { world, shape } = this;
    if (change === undefined) return;
    await checkDeclaredState(world);
    const number = this.#changes.length;
    // A broker's failure undoes the latest acknowledgements.
    await world.clock.sleep(3000);
    if (change === 'restart' || change === 'kill') await (change === 'kill' ? kill : restart).run(world, { number, durationMs: 12_000 });
    else if (change === 'trim') await world.admin.post(`${this.path}/trim`);
    else if (change === 'offload') await offload(world, this, number).catch(unlessRunning);
    else if (shape === 'partitioned' && change === 'split') await addPartition(world, this, number);
    else if (shape === 'partitioned' && change === 'convert') await convert(world, this, number);
    else if (shape === 'scalable' && change !== 'unload') await (change === 'merge' ? merge : split)(world, this, number);
    else await unload(world, this, number);
    await world.clock.sleep(3000);
  }

  /** The producer stays connected through the changes. */
  get producer(): Producer {
    this.#producer ??= this.client.producer(this.name);
    return this.#producer;
  }

  /** Sends six messages with different keys, and returns their texts. */
  async send(): Promise<string[]> {
    const texts = Array.from({ length: 6 }, () => this.world.part(Topics).nextMessageName());
    await Promise.all(texts.map((text, index) => this.producer.send(text, { key: `key${index}` })));
    return texts;
  }

  /** Checks that exactly these messages arrive, and returns them unacknowledged. */
  async receive<M extends { readonly text: string } = ConsumerMessage>(
    check: Check,
    source: { receive(options: { timeoutMs: number }): Promise<M | undefined> },
    texts: readonly string[],
    waitMs: number = 30_000,
  ): Promise<M[]> {
    const messages: M[] = [];
    while (messages.length <= texts.length) {
      const message = await source.receive({ timeoutMs: messages.length < texts.length ? waitMs : 3000 });
      if (message === undefined) break;
      messages.push(message);
    }
    const got = messages.map(({ text }) => text);
    this.world.check(check, `${got.toSorted()}` === `${texts.toSorted()}`, () => `${this.name} delivered [${got}] instead of [${texts}]`);
    return messages;
  }

  /** Receives and acknowledges exactly these messages. */
  async consume(check: Check, consumer: Consumer, texts: readonly string[]): Promise<void> {
    for (const message of await this.receive<ConsumerMessage>(check, consumer, texts)) message.ack();
  }

  stats(): Promise<Stats> {
    return this.world.persist(() => this.world.admin.get(`${this.path}/${this.shape === 'plain' ? 'stats' : 'partitioned-stats'}`)) as Promise<Stats>;
  }

  /** The paths of its partitions or segments, or its own. */
  async partitionPaths(): Promise<string[]> {
    const { partitions } = await this.stats();
    return partitions === undefined ? [this.path] : Object.keys(partitions).map((name) => name.replace('://', '/'));
  }

  /** Looks again and again, until it sees what is wanted or the time is over. */
  async expect(check: Check, what: string, look: () => Promise<unknown>, wanted: unknown, withinMs: number = 20_000): Promise<void> {
    const { world } = this;
    const untilMs = world.nowMs + withinMs;
    let seen = JSON.stringify(await look());
    while (seen !== JSON.stringify(wanted) && world.nowMs < untilMs) {
      await world.clock.sleep(withinMs / 20);
      seen = JSON.stringify(await look());
    }
    world.check(
      check,
      seen === JSON.stringify(wanted),
      () => `on the ${this.shape} topic ${this.name}, ${what}: ${seen} instead of ${JSON.stringify(wanted)}`,
    );
  }

  /** `wanted` describes every subscription in alphabetical order, such as `audit: 6` or `billing: 0, connected`. */
  expectSubscriptions(wanted: readonly string[], check: Check = countsAreExact, withinMs?: number): Promise<void> {
    const look = async (): Promise<string[]> =>
      Object.entries((await this.stats()).subscriptions)
        .filter(([name, { durable }]) => durable && !name.startsWith('__'))
        .map(([name, { backlogMessages, consumers }]) => `${name}: ${backlogMessages}${consumers.length > 0 ? ', connected' : ''}`)
        .sort();
    return this.expect(check, 'the subscriptions and their backlogs', look, wanted, withinMs);
  }
}

/** It is 200 for any success. */
export function statusOf(request: PromiseLike<unknown>): Promise<number | undefined> {
  return Promise.resolve(request).then(
    () => 200,
    ({ status }: { status?: number }) => status,
  );
}

function unlessRunning(error: { status?: number }): void {
  if (error.status !== 409) throw error;
}

interface TaskText {
  readonly name: string;
  readonly variants: readonly string[];
  readonly share?: number;
  /** It sends too much for the rate limits. */
  readonly isBusy?: boolean;
  /** A task that stops its cluster or fills its disks starts one of its own, which has tiered storage. */
  readonly apart?: { readonly storages: readonly StorageKind[]; readonly diskBytes?: number };
  /** Follows "The operator". */
  readonly text: string;
  perform(sandbox: Sandbox, variant: string): Promise<void>;
}

export function task({ name, variants, share = 0.05, isBusy, apart, text, perform }: TaskText): StepKind<Task> {
  return {
    name,
    role: 'feature',
    variants,
    share,
    isCostly: share < 0.01,
    isExclusive: true,
    draw: ({ tenant, pick, random }) => ({
      tenant,
      variant: pick(variants),
      changes: Array.from({ length: 4 }, () => pick(changeNames)),
      policies: (Object.keys(harmlessPolicies) as HarmlessPolicy[]).filter((policy) => random.chance(0.3) && !(isBusy && policy.endsWith('Rate'))),
      ...(apart && { storage: pick(apart.storages) }),
    }),
    async run(world, { tenant, variant, changes, policies, storage }) {
      await world.until(() => world.isCalm(world.nowMs - 15_000), Number.POSITIVE_INFINITY);
      const site = apart === undefined ? world : await world.startAnother({ ...apart, storage: storage ?? 'bookies', hasBucket: true });
      const sandbox = new Sandbox(site, name, world.program.shapes[tenant], changes);
      await sandbox.create(policies);
      await perform(sandbox, variant);
      await checkDeclaredState(site);
      if (site === world) await sandbox.delete();
      else site.kill();
    },
    print: ({ variant, changes, policies, storage }) =>
      `// In the tenant ${name}${storage ? ` of a new cluster (storage: ${storage})` : ''}, with the policies [${policies}], the operator ${text} (${variant}). These changes come between: ${changes.join(', ')}.`,
  };
}
