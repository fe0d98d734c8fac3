import type { Client, Inbox } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Work } from '../../machines/storage/storage.ts';
import { Accounts } from '../../model/reading/accounts.ts';
import { Sessions } from '../../model/reading/sessions.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import { fill } from './own-topics.ts';

const costsLittle = defineCheck(
  'work-grows',
  'reference/client.md',
  'The cost of a start, a page of history or a read mark does not grow with the length of the topic.',
);

export interface Setting {
  readonly world: World;
  readonly client: Client;
  readonly topic: Topic;
}

/** Does what may be expensive, and returns the call that is measured. */
type Job = (setting: Setting) => Promise<() => Promise<unknown>>;

const filter = "key = 'ann'";

function reading(optionsOf: (setting: Setting) => Promise<object> | object): Job {
  return async (setting) => {
    const options = await optionsOf(setting);
    return async () => {
      const reader = await setting.client.reader(setting.topic.name, { ...options, prefetchCount: 3 });
      await reader.receive({ timeoutMs: 500 });
      await reader.close();
    };
  };
}

function inInbox(options: object, isMarked: (index: number) => boolean, call: 'unread' | 'markRead' | 'markAllRead'): Job {
  return async ({ client, topic }) => {
    const ids = topic.sent.map(({ id = '' }) => ({ id }));
    const inbox = await client.inbox(topic.name, { last: 1, ...options });
    await Promise.all(ids.filter((_, index) => isMarked(index)).map((id) => inbox.markRead(id)));
    return () => inbox[call](ids.at(-1) as { id: string }).finally(() => inbox.close());
  };
}

/** Its filter has no `=`, so a mark of all notifications has to read the whole topic. */
async function inboxOf(world: World, { tenant, name }: Topic, user: string): Promise<[Inbox, Client]> {
  const accounts = world.part(Accounts);
  accounts.of(tenant, user).rights = 'all';
  const client = world.device('operator').client({ token: async () => (await accounts.issue(tenant, user, [name], 900)).text });
  return [await client.inbox(name, { last: 1, filter: "key STARTS WITH 'a'" }), client];
}

/** Only the first three messages match the filter. */
const jobs: Record<string, Job> = {
  'the newest page': async ({ client, topic }) => client.history.bind(client, topic.name, { count: 5 }),
  'an old page': async ({ client, topic }) => client.history.bind(client, topic.name, { count: 5, before: topic.sent[20]?.id }),
  'a filtered page': async ({ client, topic }) => client.history.bind(client, topic.name, { filter }),
  'a start at last': reading(() => ({ last: 3 })),
  'a filtered start at last': reading(() => ({ last: 3, filter })),
  'a filtered start at earliest': reading(() => ({ startAfter: 'earliest', filter })),
  'a start at earliest': reading(() => ({ startAfter: 'earliest' })),
  'a start at a time': reading(({ world }) => ({ startTime: new Date(world.clock.wallMs()) })),
  'a start at a position': reading(async ({ client, topic }) => {
    const reader = await client.reader(topic.name, { last: 3 });
    await reader.close();
    return { startAfter: reader.position };
  }),
  'a filtered count': inInbox({ filter }, () => false, 'unread'),
  'a filtered markAllRead': inInbox({ filter }, () => false, 'markAllRead'),
  'a count with one old unread notification': inInbox({}, (index) => index > 0, 'unread'),
  'a mark after many marks': inInbox({}, (index) => index % 2 === 0, 'markRead'),
  async 'a page while eight inboxes are marked'({ world, client, topic }) {
    const inboxes = await Promise.all(Array.from({ length: 8 }, (_, index) => inboxOf(world, topic, `user${index}`)));
    return async () => {
      for (const [inbox, owner] of inboxes) void Promise.allSettled([inbox.markAllRead()]).then(() => owner.close());
      await client.history(topic.name, { count: 5 });
    };
  },
  async 'a compacted table view'({ world, client, topic }) {
    await world.admin.put(`${topic.path}/compaction`);
    await world.clock.sleep(3000);
    return async () => {
      const table = client.tableView(topic.name);
      await table.ready();
      await table.close();
    };
  },
};

const fewCount = 300;
const manyCount = 2100;

async function compare(world: World, tenant: Tenant, name: string): Promise<void> {
  const topic = await world.part(Topics).add(tenant, 'chronicle');
  const { client } = world.part(Sessions).of({ tenant, device: 'feedServer' });
  const measure = async (count: number): Promise<Work> => {
    const keyOf = (): string => (topic.sent.length < 3 ? 'ann' : topic.sent.length % 2 === 0 ? 'bob' : 'cy');
    await fill(world, topic, { count: count - topic.sent.length, isBatching: false, keyOf });
    const call = await (jobs[name] as Job)({ world, client, topic });
    // The cache is empty afterwards, and loading and indexing the topic are not part of the call.
    await world.admin.put(`${topic.path}/unload`);
    await client.history(topic.name, { filter: "key = 'nobody'" });
    await world.clock.sleep(2000);
    const stop = world.storage.countWork();
    await call();
    return stop();
  };
  const few = await measure(fewCount);
  const many = await measure(manyCount);
  const text = `${name} takes ${JSON.stringify(few)} with ${fewCount} messages, and ${JSON.stringify(many)} with ${manyCount}`;
  world.note(text);
  world.check(costsLittle, many.entriesRead <= 2 * few.entriesRead + 300, () => `more entries are read: ${text}`);
  world.check(costsLittle, many.bytesWritten <= 2 * few.bytesWritten + 3000, () => `more bytes are written: ${text}`);
}

/** It comes first in its program, because the bookies do not tell whose work they do. */
export const countWork: StepKind<{ readonly tenant: Tenant; readonly variant: string }> = {
  name: 'count-work',
  variants: Object.keys(jobs),
  role: 'feature',
  weight: 3,
  isExclusive: true,
  isOpening: true,
  draw: ({ tenant, pick }) => ({ tenant, variant: pick(Object.keys(jobs)) }),
  run: (world, { tenant, variant }) => compare(world, tenant, variant),
  print: ({ variant }) => `// The work of ${variant} is counted on a new topic, with ${fewCount} and then with ${manyCount} messages.`,
};
