import { Tables } from '../../model/reading/rows.ts';
import { Sessions } from '../../model/reading/sessions.ts';
import type { StepKind, Tenant } from '../../program.ts';
import { replace, request } from '../sending/policies.ts';
import { rowKeys } from './table-views.ts';

/* What is written to the topic of the table views, and what shortens that topic. */

interface Put {
  readonly tenant: Tenant;
  readonly device: string;
  /** A key with a minus before it is deleted. */
  readonly keys: readonly string[];
}

export const putRows: StepKind<Put> = {
  name: 'put-rows',
  role: 'feature',
  weight: 3,
  needs: ['table-view'],
  draw: ({ tenant, pick, random }) => ({
    tenant,
    device: pick(['priceServer1', 'priceServer2']),
    keys: Array.from({ length: pick([1, 2, 5]) }, () => `${random.chance(0.3) ? '-' : ''}${pick(rowKeys)}`),
  }),
  async run(world, args) {
    const tables = world.part(Tables);
    const { topic, writes } = await tables.of(args.tenant);
    const { client, device } = world.part(Sessions).of(args);
    const put = async (text: string): Promise<void> => {
      const [key, value] = text.startsWith('-') ? [text.slice(1), undefined] : [text, tables.nextValue()];
      const write = { key, value, device: device.address, begunMs: world.nowMs, confirmedMs: Number.POSITIVE_INFINITY };
      writes.push(write);
      const id = await world.whileAlive(device, client.producer(topic.name).send(`${value ?? ''}`, { key })).catch(() => undefined);
      world.note(`${key} = ${value} has the id ${id}`);
      if (id !== undefined) write.confirmedMs = world.nowMs;
    };
    await Promise.all(args.keys.map(put));
  },
  print: ({ device, tenant, keys }) =>
    `for (const key of ${JSON.stringify(keys)}) ${device}.producer('${tenant}/shop/prices').send(key[0] === '-' ? '' : next(), { key });`,
};

export const compactRows: StepKind<{ readonly tenant: Tenant; readonly trims: boolean }> = {
  name: 'compact-rows',
  role: 'event',
  needs: ['table-view'],
  draw: ({ tenant, random }) => ({ tenant, trims: random.chance(0.6) }),
  async run(world, { tenant, trims }) {
    const { admin } = world;
    const { path } = (await world.part(Tables).of(tenant)).topic;
    const isCompacted = await request(world, () => admin.post(`${path}/compactionThreshold`, 10_000_000));
    await request(world, () => admin.put(`${path}/compaction`));
    // A new topic has no compaction, so a late retention of 0 would rightly delete its rows.
    const mayBeRecreated = world.program.steps.some(({ args }) => 'isRecreated' in args && args.isRecreated);
    if (!trims || !isCompacted || mayBeRecreated) return;
    await world.clock.sleep(500);
    await world.fault(async () => {
      await request(world, () => admin.post(`${path}/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 }));
      await request(world, () => admin.put(`${path}/unload`));
      await request(world, () => admin.post(`${path}/trim`));
    });
  },
  print: ({ tenant, trims }) => `// ${tenant}/shop/prices is compacted${trims ? ', and then trimmed with a retention of 0' : ''}.`,
};

/** To the model, either is a tombstone for each key. A view that has missed nothing may keep its rows after a truncation. */
export const clearRows: StepKind<{ readonly tenant: Tenant; readonly isRecreated: boolean }> = {
  name: 'clear-rows',
  role: 'event',
  weight: 0.5,
  isExclusive: true,
  needs: ['table-view'],
  draw: ({ tenant, random, earlier }) => (earlier(clearRows).length === 0 ? { tenant, isRecreated: random.chance(0.6) } : undefined),
  async run(world, { tenant, isRecreated }) {
    const { topic, writes } = await world.part(Tables).of(tenant);
    const tombstones = rowKeys.map((key) => ({
      key,
      value: undefined,
      device: 'operator',
      begunMs: world.nowMs,
      confirmedMs: Number.POSITIVE_INFINITY,
    }));
    const incarnation = (): Promise<string> => world.persist(() => world.admin.get(`${topic.path}/incarnation`)).then(JSON.stringify);
    writes.push(...tombstones);
    if (!isRecreated) {
      await request(world, () => world.admin.delete(`${topic.path}/truncate`));
      return;
    }
    const before = await incarnation();
    await world.fault(() => replace(world, topic));
    if ((await incarnation()) !== before) for (const tombstone of tombstones) tombstone.confirmedMs = world.nowMs;
  },
  print: ({ tenant, isRecreated }) => `// ${tenant}/shop/prices is ${isRecreated ? 'deleted by force, and created again' : 'truncated'}.`,
};
