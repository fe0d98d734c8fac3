import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pause, until } from '../../cluster/processes.ts';
import { each, type Interface, interfaces, type Job, type Operations, range, record } from './interfaces.ts';
import { type Shape, type Site, topicPath, turnMaxMs } from './site.ts';

export interface Turn {
  readonly site: Site;
  readonly via: Interface;
  readonly api: Operations;
  /** A new name. */
  readonly topic: string;
  readonly count: number;
  /** Measures this part of the turn. */
  timed<T>(work: () => Promise<T>): Promise<T>;
}

export interface Workload {
  /** Its items are messages, unless it names others. */
  readonly name: string;
  /** The tenfold size. */
  readonly count: number;
  readonly daybook: readonly Interface[];
  readonly pulsar?: readonly Interface[];
  readonly shape?: Shape;
  /** It needs a second server, whose CPU counts too. */
  readonly hasPeer?: true;
  /** The command does a server's work, so its CPU counts too. */
  readonly isCommandCounted?: true;
  /** Throws unless the result is right. */
  run(turn: Turn): Promise<unknown>;
}

const keysCount = 1000;
const earliest = { ledgerId: -1, entryId: -1 };

const poll = (what: string, probe: () => Promise<boolean>): Promise<number> =>
  until(what, turnMaxMs, async () => (await probe()) || pause(50).then(() => false));
const subscribe = ({ site }: Turn, topic: string, name = 's'): Promise<unknown> =>
  site.admin('PUT', `${topicPath(topic)}/subscription/${name}`, earliest);
const untilSuccess = ({ site }: Turn, path: string): Promise<number> =>
  poll(path, async () => (await site.admin<{ status: string }>('GET', path)).status === 'SUCCESS');

function expectIds(ids: readonly number[], count: number, first = 0): void {
  const isEachOnce = ids.length === count && ids.toSorted((a, b) => a - b).every((id, index) => id === first + index);
  assert(isEachOnce, `${ids.length} messages arrived, which are not the ${count} expected ones`);
}

async function expectStored({ site, count }: Turn, topic: string, subscription = 's'): Promise<void> {
  expectIds(await interfaces.WebSocket(site).consume({ topic, count, subscription }), count);
}

/** With unbatched messages, and the subscription `s`. */
async function fill(turn: Turn, job: Partial<Job> = {}): Promise<string> {
  const { site, topic, count } = turn;
  await subscribe(turn, topic);
  await interfaces.WebSocket(site).send({ topic, count, ...job });
  return topic;
}

/** A topic that is prepared once for all interfaces. */
function shared(turn: Turn, prepare: (turn: Turn) => Promise<string>): Promise<string> {
  const key = `${prepare.name} ${turn.count}`;
  return turn.site.prepared.get(key) ?? (turn.site.prepared.set(key, prepare(turn)).get(key) as Promise<string>);
}

const backlog = (turn: Turn): Promise<string> => fill(turn, { keysCount });
const untimed = (turn: Turn): Turn => ({ ...turn, via: 'REST', timed: (work) => work() });

async function publish(turn: Turn, job: Partial<Job> = {}): Promise<void> {
  const { site, api, topic, count, timed } = turn;
  await subscribe(turn, topic);
  await timed(() => api.send({ topic, count, keysCount, ...job }));
  // Pulsar's WebSocket consumer would take most of the section's time.
  if (site.product === 'daybook') return expectStored(turn, topic);
  // It does not count REST's messages, which are not batched.
  const [page, field] = turn.via === 'REST' ? ['internalStats', 'numberOfEntries'] : ['stats', 'msgInCounter'];
  assert.equal((await site.admin<Record<string, number>>('GET', `${topicPath(topic)}/${page}`))[field], count);
}

async function consume(turn: Turn, prepare: typeof backlog, job: Partial<Job> = {}): Promise<number[]> {
  const { api, topic: subscription, count, timed } = turn;
  const topic = await shared(turn, prepare);
  await subscribe(turn, topic, subscription);
  const ids = await timed(() => api.consume({ topic, count, subscription, ...job }));
  expectIds(ids, count);
  return ids;
}

/** Each key has two values. */
async function compacted(turn: Turn): Promise<string> {
  const { site, via, count, timed } = turn;
  const topic = await fill(turn, { keysCount: count / 2 });
  const path = `${topicPath(topic)}/compaction`;
  await timed(() =>
    (via === 'CLI' ? site.command(['admin', 'topics', 'compact', topic]) : site.admin('PUT', path)).then(() => untilSuccess(turn, path)),
  );
  if (site.product === 'daybook') {
    expectIds(await interfaces.WebSocket(site).table({ topic, count: count / 2 }), count / 2, count / 2);
    return topic;
  }
  const { compactedLedger } = await site.admin<{ compactedLedger: { entries: number } }>('GET', `${topicPath(topic)}/internalStats`);
  assert.equal(compactedLedger.entries, count / 2);
  return topic;
}

async function offloaded(turn: Turn): Promise<string> {
  const { site, timed } = turn;
  const topic = await backlog(turn);
  await timed(() => site.command(['admin', 'topics', 'offload', topic]));
  await poll(
    'the bookie has no copy',
    async () => (await site.admin<{ bookieBytes: number }>('GET', `${topicPath(topic)}/offload`)).bookieBytes === 0,
  );
  await site.admin('PUT', `${topicPath(topic)}/unload`);
  return topic;
}

const compactedBefore = (turn: Turn): Promise<string> => compacted(untimed({ ...turn, count: 2 * turn.count }));
const offloadedBefore = (turn: Turn): Promise<string> => offloaded(untimed(turn));

async function scalable({ site, topic }: Turn, segmentsCount: number): Promise<string> {
  const path = `scalable/public/default/${topic}`;
  await site.admin('PUT', `${path}?numInitialSegments=${segmentsCount}`);
  await site.admin('POST', `${path}/autoScalePolicy`, { enabled: false });
  return path;
}

async function replicate(turn: Turn): Promise<void> {
  const { site, topic, count, timed } = turn;
  const [, target] = site.services;
  const path = topicPath(await backlog(turn));
  await site.admin('PUT', `${path}/subscription/s`, earliest, target);
  const arrived = async (): Promise<number> =>
    (await site.admin<{ numberOfEntries: number }>('GET', `${path}/internalStats`, undefined, target)).numberOfEntries;
  await timed(() =>
    site.admin('POST', `${path}/replication`, ['a', 'b']).then(() => poll('all have arrived', async () => (await arrived()) >= count)),
  );
  assert.equal(await arrived(), count, topic);
}

/** Runs a command that writes a topic to files, and one that reads it back. One of them is timed. */
async function roundTrip(turn: Turn, out: string[], back: string[], timedWords: string[]): Promise<void> {
  const { site, topic, timed } = turn;
  const run = (words: string[]): Promise<string> => (words === timedWords ? timed(() => site.command(words)) : site.command(words));
  await backlog(turn);
  await run(out);
  await site.admin('DELETE', `${topicPath(topic)}?force=true`);
  await run(back);
  await subscribe(turn, topic, 'check');
  await expectStored(turn, topic, 'check');
}

function roundTrips(names: [string, string], wordsOf: (topic: string) => [string[], string[]]): Workload[] {
  const run = (turn: Turn, index: number, words = wordsOf(turn.topic)): Promise<void> => roundTrip(turn, ...words, words[index] as string[]);
  return names.map((name, index) => ({ name, count: 20_000, daybook: ['CLI'], shape: 'empty', run: (turn) => run(turn, index) }));
}

/** Times `move` on a bookie that has a replica of each message. */
async function emptyBookie(turn: Turn, move: (bookie: string) => Promise<unknown>): Promise<string> {
  const { site, timed } = turn;
  const path = topicPath(await backlog(turn));
  await site.admin('PUT', `${path}/unload`);
  const ledger = async (): Promise<string> =>
    (await site.admin<{ ledgers: { metadata: string }[] }>('GET', `${path}/internalStats?metadata=true`)).ledgers[0]?.metadata ?? '';
  const { bookies } = await site.admin<{ bookies: { bookieId: string }[] }>('GET', 'bookies/all');
  const before = await ledger();
  const bookie = bookies.find(({ bookieId }) => before.includes(bookieId))?.bookieId ?? assert.fail(`no bookie in ${before}`);
  await timed(() => move(bookie));
  await site.admin('PUT', `${path}/unload`);
  const after = await ledger();
  assert.deepEqual(new Set(bookies.filter(({ bookieId }) => after.includes(bookieId) === (bookieId === bookie))), new Set(), after);
  if (site.product === 'daybook') await expectStored(turn, turn.topic);
  return bookie;
}

const clients = ['Library', 'WebSocket', 'Java'] as const;
const stock = ['WebSocket', 'Java'] as const;

export const workloads: readonly Workload[] = [
  { name: 'Publish with keys', count: 20_000, daybook: [...clients, 'REST', 'CLI'], pulsar: [...stock, 'REST'], run: publish },
  { name: 'Consume', count: 20_000, daybook: [...clients, 'CLI'], pulsar: [...stock, 'CLI'], run: (turn) => consume(turn, backlog) },
  {
    name: 'Read',
    count: 20_000,
    daybook: [...clients, 'REST'],
    pulsar: stock,
    async run(turn) {
      const topic = await shared(turn, backlog);
      expectIds(await turn.timed(() => turn.api.read({ topic, count: turn.count })), turn.count);
    },
  },
  {
    name: 'Key_Shared',
    count: 20_000,
    daybook: [...clients, 'CLI'],
    pulsar: stock,
    async run(turn) {
      const latest = new Map<number, number>();
      for (const id of await consume(turn, backlog, { type: 'Key_Shared', consumersCount: 10 })) {
        assert(id > (latest.get(id % keysCount) ?? -1), `message ${id} is out of order`);
        latest.set(id % keysCount, id);
      }
    },
  },
  {
    name: 'Delays',
    count: 20_000,
    daybook: [...clients, 'REST'],
    pulsar: stock,
    async run(turn) {
      const { site, via, api, topic, count, timed } = turn;
      const job = { topic, count, isDelayed: true };
      const consumer = via === 'REST' ? interfaces.WebSocket(site) : api;
      await subscribe(turn, topic);
      expectIds((await timed(() => Promise.all([consumer.consume(job), api.send(job)])))[0], count);
    },
  },
  {
    name: 'Transactions',
    count: 2000,
    daybook: clients,
    pulsar: ['Java'],
    async run(turn) {
      const { site, api, topic, count, timed } = turn;
      await Promise.all([fill(turn), subscribe(turn, `${topic}-out`)]);
      await timed(() => api.transact({ topic, count }));
      await expectStored(turn, `${topic}-out`);
      type Stats = { subscriptions: { s: { msgBacklog: number } } };
      await poll(
        'the input is acknowledged',
        async () => (await site.admin<Stats>('GET', `${topicPath(topic)}/stats`)).subscriptions.s.msgBacklog === 0,
      );
    },
  },
  {
    name: 'Dead letters',
    count: 4000,
    daybook: clients,
    pulsar: stock,
    async run(turn) {
      const { api, topic, count, timed } = turn;
      await Promise.all([fill(turn), subscribe(turn, `${topic}-dead`)]);
      expectIds(await timed(() => api.reject({ topic, count })), count);
    },
  },
  { name: 'Compaction', count: 20_000, daybook: ['REST', 'CLI'], pulsar: ['REST'], run: compacted },
  {
    name: 'Table views',
    count: 20_000,
    daybook: clients,
    pulsar: ['Java'],
    async run(turn) {
      const { api, count, timed } = turn;
      const topic = await shared(turn, compactedBefore);
      expectIds(await timed(() => api.table({ topic, count })), count, count);
    },
  },
  {
    name: 'Publish with a schema',
    count: 20_000,
    daybook: ['Library', 'Java', 'REST', 'CLI'],
    pulsar: ['Java'],
    async run(turn) {
      await turn.site.admin('POST', `schemas/public/default/${turn.topic}/schema`, { type: 'JSON', schema: JSON.stringify(record), properties: {} });
      await publish(turn, { isTyped: true });
    },
  },
  {
    name: 'Schemas, per version',
    count: 100,
    daybook: ['REST'],
    pulsar: ['REST'],
    async run({ site, topic, count, timed }) {
      const path = `schemas/public/default/${topic}/schema`;
      const version = (index: number): string =>
        JSON.stringify({ ...record, fields: [...record.fields, { name: `f${index}`, type: 'int', default: 0 }] });
      await timed(() => each(count, 1, (index) => site.admin('POST', path, { type: 'AVRO', schema: version(index), properties: {} })));
      assert.equal((await site.admin<{ version: number }>('GET', path)).version, count - 1);
    },
  },
  {
    name: 'Filters, per stored message',
    count: 20_000,
    daybook: ['Library', 'WebSocket', 'REST'],
    async run(turn) {
      const topic = await shared(turn, backlog);
      const expected = range(turn.count).filter((id) => `${id % keysCount}`.startsWith('19'));
      assert.deepEqual(await turn.timed(() => turn.api.read({ topic, count: expected.length, filter: "key STARTS WITH 'k19'" })), expected);
    },
  },
  {
    name: 'Search',
    count: 20_000,
    daybook: ['REST'],
    async run(turn) {
      type Page = { messages: unknown[]; cursor?: string; stoppedBy?: string };
      const path = `${topicPath(await shared(turn, backlog))}/scan`;
      const found = [] as unknown[];
      const filter = { field: { path: 'id', value: `${turn.count - 1}` } };
      await turn.timed(async () => {
        for (let page: Page = { messages: [] }; page.stoppedBy !== 'end'; found.push(...page.messages))
          page = await turn.site.admin('POST', path, { cursor: page.cursor, filter });
      });
      assert.equal(found.length, 1);
    },
  },
  {
    name: 'Publish to four segments',
    count: 20_000,
    daybook: ['Library', 'WebSocket', 'REST'],
    run: (turn) => scalable(turn, 4).then(() => publish(turn)),
  },
  {
    name: 'Scaling, per split and merge',
    count: 40,
    daybook: ['REST'],
    async run(turn) {
      const { site, count, timed } = turn;
      const path = await scalable(turn, 1);
      await backlog({ ...turn, count: 10 });
      await timed(() =>
        each(count, 1, (index) =>
          site.admin('POST', `${path}/split/${3 * index}`).then(() => site.admin('POST', `${path}/merge/${3 * index + 1}/${3 * index + 2}`)),
        ),
      );
      await expectStored({ ...turn, count: 10 }, turn.topic);
    },
  },
  { name: 'Offloading', count: 20_000, daybook: ['CLI'], run: offloaded },
  { name: 'Offloaded reads', count: 20_000, daybook: [...clients, 'CLI'], run: (turn) => consume(turn, offloadedBefore) },
  // The last one on these servers, because it starts a second one.
  { name: 'Replication', count: 20_000, daybook: ['REST'], pulsar: ['REST'], hasPeer: true, run: replicate },
  ...roundTrips(['Backup', 'Restore'], (topic) => [
    ['backup', topic],
    ['restore', topic, '--topic', topic],
  ]),
  ...roundTrips(['Export', 'Import'], (topic) => [
    ['export', topic, topic],
    ['import', topic, topic],
  ]),
  {
    name: 'Apply, per topic',
    count: 300,
    daybook: ['CLI'],
    shape: 'empty',
    async run({ site, topic, count, timed }) {
      const topics = Object.fromEntries(
        range(count).map((index) => [`${topic}-${index}`, { policies: { messageTTL: 3600 }, subscriptions: { s: {} } }]),
      );
      writeFileSync(join(site.files.path, 'state.json'), JSON.stringify({ tenants: { public: { namespaces: { default: { topics } } } } }));
      await timed(() => site.command(['apply', '-f', 'state.json']));
      await each(count, 20, async (index) => assert.equal(await site.admin('GET', `${topicPath(topic)}-${index}/messageTTL`), 3600));
    },
  },
  {
    name: 'Diagnosis, per topic',
    count: 500,
    daybook: ['REST'],
    shape: 'empty',
    async run(turn) {
      await each(turn.count, 20, async (index) => {
        await subscribe(turn, `${turn.topic}-${index}`);
        await turn.api.send({ topic: `${turn.topic}-${index}`, count: 1 });
      });
      type Found = { problems: unknown[]; omittedCount: number };
      const { problems, omittedCount } = await turn.timed(() => turn.site.admin<Found>('GET', 'broker-stats/cluster/problems?minAgeSeconds=0'));
      assert(problems.length + omittedCount >= turn.count, 'each topic has a backlog without a consumer');
    },
  },
  {
    name: 'Repair',
    count: 50_000,
    daybook: ['CLI'],
    pulsar: ['CLI'],
    shape: 'cluster',
    isCommandCounted: true,
    run: (turn) => emptyBookie(turn, (bookie) => turn.site.command(['shell', 'recover', '-f', bookie])),
  },
  {
    name: 'Decommissioning',
    count: 50_000,
    daybook: ['CLI'],
    shape: 'cluster',
    async run(turn) {
      const bookie = await emptyBookie(turn, (id) => turn.site.command(['bookie', 'leave', id]));
      await turn.site.command(['bookie', 'stay', bookie]);
    },
  },
];
