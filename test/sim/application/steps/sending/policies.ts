import { Audit } from '../../model/sending/audit.ts';
import { Disks } from '../../model/sending/disks.ts';
import { Sends } from '../../model/sending/sends.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { Draft, StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

/* What limits a topic or its storage, and what removes its messages. */

interface Change {
  readonly tenant: Tenant;
  readonly variant: string;
  readonly durationMs: number;
}

interface ChangeText {
  readonly name: string;
  readonly variants?: readonly string[];
  readonly durationsMs?: readonly number[];
  readonly isExclusive?: boolean;
  readonly needsBookies?: boolean;
  /** By default, a program has one such step. */
  isPossible?(draft: Draft): boolean;
  text(change: Change): string;
  apply(world: World, topic: Topic, change: Change): Promise<void>;
}

function change({
  name,
  variants = [''],
  durationsMs = [0],
  isExclusive = false,
  needsBookies = false,
  isPossible,
  text,
  apply,
}: ChangeText): StepKind<Change> {
  const kind: StepKind<Change> = {
    name,
    role: 'event',
    weight: 0.5,
    isExclusive,
    needsBookies,
    draw: (draft) =>
      (isPossible?.(draft) ?? draft.earlier(kind).length === 0)
        ? { tenant: draft.tenant, variant: draft.pick(variants), durationMs: draft.pick(durationsMs) }
        : undefined,
    run: (world, args) => apply(world, world.part(Topics).of(args.tenant), args),
    print: (args) => `// ${args.tenant}/shop/orders ${text(args)}${args.durationMs > 0 ? ` for ${args.durationMs / 1000} s` : ''}.`,
  };
  return kind;
}

/** Repeats a request through faults. It is false if the broker refuses it. */
export async function request(world: World, call: () => Promise<unknown>): Promise<boolean> {
  try {
    await world.persist(call);
    return true;
  } catch (error) {
    if ((error as { code?: string }).code !== 'REFUSED') throw error;
    world.note(String(error));
    return false;
  }
}

async function withPolicy(world: World, path: string, value: unknown, durationMs: number): Promise<void> {
  await request(world, () => world.admin.post(path, value));
  await world.clock.sleep(durationMs);
  await request(world, () => world.admin.delete(path));
}

const ttl = change({
  name: 'ttl',
  variants: ['1', '10'],
  durationsMs: [3000, 70_000],
  text: ({ variant }) => `has a TTL of ${variant} s`,
  apply: (world, topic, { variant, durationMs }) =>
    topic.removing('expire', Number(variant) * 1000 - 1, () => withPolicy(world, `${topic.path}/messageTTL`, Number(variant), durationMs)),
});

/** No message waits under a retention, so a first subscription may lack some. */
const noRetention = change({
  name: 'trim',
  durationsMs: [0, 3000],
  isPossible: ({ earlier }) => earlier(noRetention).length < 3,
  text: () => 'is unloaded and trimmed with a retention of 0',
  apply: (world, topic, { durationMs }) =>
    topic.removing('trim', 0, () =>
      world.fault(async () => {
        const { admin } = world;
        await request(world, () => admin.post(`${topic.path}/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 }));
        await request(world, () => admin.put(`${topic.path}/unload`));
        await request(world, () => admin.post(`${topic.path}/trim`));
        await world.clock.sleep(durationMs);
        await request(world, () => admin.delete(`${topic.path}/retention`));
      }),
    ),
});

const quota = change({
  name: 'backlog-quota',
  variants: ['producer_request_hold', 'producer_exception', 'consumer_backlog_eviction'],
  durationsMs: [2000, 10_000, 70_000],
  text: ({ variant }) => `has a backlog quota of 300 bytes with ${variant}`,
  async apply(world, topic, { variant, durationMs }) {
    const value = { limitSize: 300, policy: variant };
    const work = (): Promise<void> => withPolicy(world, `${topic.path}/backlogQuota`, value, durationMs);
    if (variant === 'consumer_backlog_eviction') return topic.removing('expire', 0, work);
    const end = world.part(Sends).limit(topic);
    await work();
    end();
  },
});

const disks = change({
  name: 'disks-fill',
  needsBookies: true,
  variants: ['nearly full', 'full'],
  durationsMs: [5000, 40_000],
  text: ({ variant }) => `is on disks that are ${variant}`,
  async apply(world, _topic, { variant, durationMs }) {
    const fill = (): Promise<void> => world.part(Disks).fill(variant === 'full', durationMs);
    await (variant === 'full' ? world.fault(fill) : fill());
  },
});

/** One at a time, so that every entry keeps a replica. */
const killBookie = change({
  name: 'kill-bookie',
  needsBookies: true,
  variants: ['b1', 'b2', 'b3'],
  durationsMs: [300, 3000],
  isPossible: () => true,
  text: ({ variant }) => `loses the bookie ${variant}`,
  async apply(world, _topic, { variant, durationMs }) {
    const { storage } = world;
    if (!storage.areBookiesUp || world.part(Disks).shortUntilMs > world.nowMs) return;
    await world.fault(() => storage.killBookie(variant, world.clock.sleep(durationMs)));
  },
});

const truncate = change({
  name: 'truncate',
  text: () => 'is truncated',
  apply: (world, topic) =>
    topic.removing('delete', 0, async () => {
      const begunMs = world.nowMs;
      if (await request(world, () => world.admin.delete(`${topic.path}/truncate`))) world.part(Audit).emptied(topic, begunMs);
    }),
});

const terminate = change({
  name: 'terminate',
  isPossible: ({ earlier, random }) => earlier(terminate).length === 0 && random.chance(0.4),
  text: () => 'is terminated',
  async apply(world, topic) {
    const { admin } = world;
    const sends = world.part(Sends);
    const kept = { inactiveTopicDeleteMode: 'delete_when_no_subscriptions', maxInactiveDurationSeconds: 60, deleteWhileInactive: false };
    if (!(await request(world, () => admin.post(`${topic.path}/inactiveTopicPolicies`, kept)))) return;
    sends.limit(topic);
    topic.terminatedMs ??= world.nowMs;
    const path = `${topic.path}/terminate${topic.shape === 'partitioned' ? '/partitions' : ''}`;
    if (await request(world, () => admin.post(path))) sends.terminated.add(topic);
  },
});

const recreate = change({
  name: 'recreate',
  isExclusive: true,
  isPossible: ({ earlier }) => earlier(recreate).length < 2 && earlier(terminate).length === 0,
  text: () => 'is deleted by force, and created again',
  apply: (world, topic) => topic.removing('delete', 0, () => world.fault(() => replace(world, topic))),
});

export async function replace(world: World, topic: Topic): Promise<void> {
  const { admin } = world;
  const { shape, path, name, namespacePath } = topic;
  // A client that reconnects would create a plain topic.
  if (shape !== 'plain') await request(world, () => admin.post(`${namespacePath}/autoTopicCreation`, { allowAutoTopicCreation: false }));
  const end = world.part(Sends).limit(topic);
  const begunMs = world.nowMs;
  topic.deletionsMs.push(begunMs);
  const paths = { plain: path, partitioned: `${path}/partitions`, scalable: `scalable/${name}` };
  if (await request(world, () => admin.delete(`${paths[shape]}?force=true`))) world.part(Audit).emptied(topic, begunMs);
  await world.part(Topics).ensure(topic);
  if (shape !== 'plain') await request(world, () => admin.delete(`${namespacePath}/autoTopicCreation`));
  end();
}

export const policyKinds: readonly StepKind[] = [ttl, noRetention, quota, disks, killBookie, truncate, terminate, recreate];
