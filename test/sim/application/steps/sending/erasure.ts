import { defineCheck } from '../../checks.ts';
import { PulsarProducer } from '../../machines/pulsar-producer.ts';
import { erasureParts, tracesOf } from '../../model/erasure.ts';
import { aftermathMs } from '../../model/sending/sends.ts';
import { storedIn } from '../../model/sending/stored.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { Part, World } from '../../world.ts';
import { request } from './policies.ts';
import { keys } from './senders.ts';

/* State by key in a topic that retains only its compacted view, as in "Erase one user". */

const erasedIsGone = defineCheck('erased-readable', 'retention.md', "The erasure removes the key's values wherever the topic has them");
const latestStays = defineCheck('compacted-lost', 'concepts.md', 'The view remains after retention has deleted the original messages.');
const erasureEnds = defineCheck('erasure-fails', 'retention.md', '`daybook admin erase` does all of this at once, for the whole cluster.');
const erasedInTime = defineCheck(
  'erasure-overdue',
  'retention.md',
  'They leave by themselves, also on an idle cluster and for topics that are not loaded',
);

const operations = ['set', 'delete', 'delete elsewhere', 'compact', 'erase'] as const;
const deadlineMs = 21 * 86_400_000;

interface Profile {
  readonly tenant: Tenant;
  readonly variant: (typeof operations)[number];
  readonly key: string;
}

/** Independent choices would rarely delete a key that has a value and then erase it. */
const nextInRecipe: Partial<Record<Profile['variant'], readonly Profile['variant'][]>> = {
  set: ['delete', 'delete elsewhere'],
  delete: ['erase'],
  'delete elsewhere': ['erase'],
};

interface Value {
  readonly topic: Topic;
  readonly key: string;
  readonly name: string;
  /** A later call has changed its key, or may have. */
  isReplaced: boolean;
  deletedMs?: number;
  isErased?: boolean;
}

/** It is long enough to be searched for in files. */
const textOf = (name: string): string => `${name} is a profile (${name})`;

/** Its operations run in turn, so that the model knows their order. Events overlap with them. */
class Profiles implements Part {
  readonly #world: World;
  readonly #topics: Map<Tenant, Topic> = new Map();
  readonly #values: Value[] = [];
  #last: Promise<void> = Promise.resolve();

  constructor(world: World) {
    this.#world = world;
  }

  perform(profile: Profile): Promise<void> {
    this.#last = this.#last.then(() => this.#perform(profile));
    return this.#last;
  }

  async finish(): Promise<void> {
    const world = this.#world;
    // A new cluster begins to count its weeks after a minute or two of work.
    const overdue = this.#values.filter(({ deletedMs = 0 }) => deletedMs > 130_000 && world.nowMs - deletedMs > deadlineMs);
    let late = await this.#readable(overdue);
    for (let minute = 0; minute < 15 && late.length > 0; minute++) late = await world.clock.sleep(60_000).then(() => this.#readable(late));
    world.check(erasedInTime, late.length === 0, () => `${late.map(({ name }) => name)} can be read three weeks after its deletion`);
    await this.#check();
  }

  async #perform({ tenant, variant, key }: Profile): Promise<void> {
    const world = this.#world;
    const topic = this.#topics.get(tenant) ?? (await this.#create(tenant));
    if (variant === 'compact') {
      await request(world, () => world.admin.put(`${topic.path}/compaction`));
      return;
    }
    if (variant === 'erase') return this.#erase();
    const earlier = this.#values.filter((value) => value.topic === topic && value.key === key);
    for (const value of earlier) value.isReplaced = true;
    const name = variant === 'set' ? world.part(Topics).nextMessageName() : '';
    if (variant !== 'delete elsewhere' || topic.shape !== 'partitioned')
      await world.persist(() => world.operator.producer(topic.name).send(name && textOf(name), { key, timeoutMs: Number.POSITIVE_INFINITY }));
    else if (!(await this.#deleteInFirstPartition(topic, key))) return;
    if (variant === 'set') this.#values.push({ topic, key, name, isReplaced: false });
    else for (const value of earlier) value.deletedMs ??= world.nowMs;
  }

  async #create(tenant: Tenant): Promise<Topic> {
    const world = this.#world;
    const topic = await world.part(Topics).add(tenant, 'profiles');
    await world.persist(() => world.admin.post(`${topic.path}/compactionThreshold`, 10_000_000));
    await world.persist(() => world.admin.post(`${topic.path}/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 }));
    this.#topics.set(tenant, topic);
    return topic;
  }

  /** As a Pulsar client that hashes keys in another way. A tombstone without a receipt could arrive after the next value, so it avoids faults. */
  async #deleteInFirstPartition({ name, tenant }: Topic, key: string): Promise<boolean> {
    const world = this.#world;
    if (!world.isCalm(world.nowMs - aftermathMs)) return false;
    const producer = new PulsarProducer(world.device('operator'), world.serviceToken(tenant));
    const address = world.brokers[0]?.address as string;
    try {
      await producer.connect(address, `persistent://${name}`);
      await producer.attach(address, `persistent://${name}-partition-0`);
      await producer.send([{ text: '', key, properties: {} }], 'single');
      return true;
    } catch {
      await world.until(() => world.isCalm(world.nowMs - aftermathMs), 200_000);
      return false;
    } finally {
      producer.close();
    }
  }

  async #erase(): Promise<void> {
    const world = this.#world;
    const begunMs = world.nowMs;
    if (!(await request(world, () => world.admin.post('bookies/erasure', undefined)))) return;
    const parts = await erasureParts(world);
    const failed = parts.filter(({ state }) => state !== 'confirmed');
    const isOwn = failed.some(({ detail }) => detail?.includes('/profiles'));
    world.check(erasureEnds, !isOwn || !world.isCalm(begunMs - aftermathMs), () => `the erasure has failed: ${JSON.stringify(failed)}`);
    if (parts.length === 0 || failed.length > 0) return;
    for (const value of this.#values) value.isErased = value.deletedMs !== undefined;
    const traces = await tracesOf(
      world,
      this.#values.flatMap(({ name, isErased }) => (isErased ? textOf(name) : [])),
    );
    world.check(erasedIsGone, traces.length === 0, () => `a confirmed erasure has left ${traces.join(', ')}`);
    await this.#check();
  }

  async #check(): Promise<void> {
    const world = this.#world;
    const readable = await this.#readable(this.#values);
    const kept = readable.filter(({ isErased }) => isErased);
    world.check(erasedIsGone, kept.length === 0, () => `${kept.map(({ name }) => name)} can be read after its erasure`);
    const lost = this.#values.filter((value) => !value.isReplaced && !readable.includes(value));
    world.check(latestStays, lost.length === 0, () => `${lost.map(({ name }) => name)} is its key's latest value, and cannot be read`);
  }

  /** Those that the log or the view has. */
  async #readable(values: readonly Value[]): Promise<Value[]> {
    const names: string[] = [];
    for (const topic of new Set(values.map(({ topic }) => topic))) {
      names.push(...(await storedIn(this.#world, topic)).map(({ name }) => name));
      names.push(...(await this.#world.persist(() => this.#viewOf(topic))));
    }
    return values.filter(({ name }) => names.includes(name));
  }

  async #viewOf({ name }: Topic): Promise<string[]> {
    const world = this.#world;
    const reader = await world.operator.reader(name, { startAfter: 'earliest', isCompacted: true });
    const names: string[] = [];
    for (let isAtEnd = false; !isAtEnd;) {
      const message = await reader.receive({ timeoutMs: 2000 });
      if (message !== undefined) names.push(message.text.split(' ')[0] as string);
      else isAtEnd = world.isCalm(world.nowMs - 15_000);
    }
    await reader.close();
    return names;
  }
}

export const profile: StepKind<Profile> = {
  name: 'profile',
  role: 'feature',
  variants: operations,
  weight: 4,
  needs: ['split'],
  needsBookies: true,
  draw({ tenant, random, pick, earlier }) {
    const last = earlier(profile).at(-1);
    const next = last && nextInRecipe[last.variant];
    if (next !== undefined && random.chance(0.5)) return { ...(last as Profile), variant: pick(next) };
    return { tenant, variant: last === undefined ? 'set' : pick(['set', 'delete', ...operations]), key: pick(keys.slice(0, 2)) };
  },
  run: (world, args) => world.part(Profiles).perform(args),
  print: ({ tenant, variant, key }) => `// On ${tenant}/shop/profiles, which is compacted: ${variant}${/set|delete/.test(variant) ? ` ${key}` : ''}.`,
};
