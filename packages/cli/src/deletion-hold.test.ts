// Level: long

import { generateKeyPairSync } from 'node:crypto';
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import { issueUserToken } from '@daybook/client/tokens';
import { freePort, until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { Daybook, runDaybook, temporaryFolder } from './testing/run-daybook.ts';

const topics = 'persistent/public/default';
const shapes = ['plain', 'partitioned', 'scalable'];
const waiting = ['a', 'b', 'c', 'd'];

/** A standalone with authentication, whose metadata can be copied and restored. */
async function standalone(t: Test) {
  const folder = temporaryFolder(t);
  const [data, keys, copy] = ['data', 'keys', 'copy'].map((name) => join(folder, name)) as [string, string, string];
  await runDaybook(['tokens', 'init', '--folder', keys]);
  const port = await freePort();
  const token = readFileSync(join(keys, 'admin.token'), 'utf8').trim();
  const url = `http://127.0.0.1:${port}`;
  const clientOf = (own: string) => {
    const client = new Client({ url, token: own, timeoutMs: 20_000 });
    t.teardown(() => client.close({ timeoutMs: 1 }));
    return client;
  };
  return {
    clientOf,
    command: (...words: string[]) => runDaybook([...words, '--url', url, '--token', token]),
    roleToken: async (role: string) => (await runDaybook(['tokens', 'create', role, '--key', join(keys, 'secret.key')])).output.trim(),
    async run(work: (client: Client) => Promise<unknown>) {
      const settings = ['--config', join(keys, 'settings.json'), '--set', 'brokerServicePort=0'];
      const process = new Daybook(['standalone', '--data', data, '--port', String(port), ...settings]);
      t.teardown(() => process.end('SIGKILL'));
      await process.printed(/ready/);
      const client = clientOf(token);
      await work(client);
      await client.close();
      await process.end('SIGTERM');
    },
    copyMetadata: () => cpSync(join(data, 'metadata'), copy, { recursive: true }),
    async restore() {
      rmSync(join(data, 'metadata'), { recursive: true });
      cpSync(copy, join(data, 'metadata'), { recursive: true });
      return (await runDaybook(['shell', 'reconcile', '--data', data])).output;
    },
  };
}

async function received(client: Client, topic: string, subscription: string, count: number): Promise<string[]> {
  const consumer = await client.consumer(topic, subscription);
  const texts: string[] = [];
  while (texts.length < count) {
    const message = await consumer.receive({ timeoutMs: 20_000 });
    if (message === undefined) break;
    texts.push(message.text);
    message.ack();
  }
  await consumer.close();
  return texts.sort();
}

const statusOf = (work: PromiseLike<unknown>) =>
  Promise.resolve(work).then(
    () => 200,
    (error) => error.status,
  );

t.test('older metadata with limits that were removed since → nothing is deleted until the release', { timeout: 180_000 }, async (t) => {
  const world = await standalone(t);
  const limits = {
    expiring: ['messageTTL?messageTTL=1', 'messageTTL', undefined],
    evicting: ['backlogQuota', 'backlogQuota', { limitSize: 1, policy: 'consumer_backlog_eviction' }],
    trimmed: ['retention', 'retention', { retentionTimeInMinutes: 0, retentionSizeInMB: 0 }],
  } as const;
  const limited = Object.keys(limits);
  await world.run(async ({ admin }) => {
    await admin.put(`${topics}/partitioned/partitions`, 2);
    await admin.put('scalable/public/default/scalable?numInitialSegments=2');
    for (const topic of ['plain', ...limited]) await admin.put(`${topics}/${topic}`);
    for (const topic of [...shapes, ...limited]) await admin.put(`${topics}/${topic}/subscription/billing`);
    for (const [topic, [path, , body]] of Object.entries(limits)) await admin.post(`${topics}/${topic}/${path}`, body);
  });
  world.copyMetadata();
  await world.run(async (client) => {
    for (const [topic, [, path]] of Object.entries(limits)) await client.admin.delete(`${topics}/${topic}/${path}`);
    for (const topic of shapes) for (const lost of ['early', 'late']) await client.admin.put(`${topics}/${topic}/subscription/${lost}`);
    for (const topic of [...shapes, ...limited]) for (const text of waiting) await client.producer(topic).send(text, { key: text });
  });
  t.match(await world.restore(), /resume-deletion/);

  const backlogOf = async ({ admin }: Client, topic: string) =>
    ((await admin.get(`${topics}/${topic}/stats`)) as { subscriptions: { billing: { msgBacklog: number } } }).subscriptions.billing.msgBacklog;
  const storedOf = async ({ admin }: Client) => ((await admin.get(`${topics}/trimmed/internalStats`)) as { numberOfEntries: number }).numberOfEntries;
  await world.run(async (client) => {
    for (const topic of [...shapes, 'trimmed']) t.same(await received(client, topic, 'billing', 4), waiting, topic);
    for (const topic of shapes) t.same(await received(client, topic, 'early', 4), waiting, topic);
    t.match((await world.command('doctor')).output, /Deletion is on hold.*daybook admin resume-deletion/s);
    t.match((await world.command('admin', 'explain', 'topic', 'expiring')).output, /are on hold/);
    t.match(await world.command('admin', 'erase'), { code: 1, output: /resume-deletion/ });
  });
  await world.run(async (client) => {
    await client.admin.post(`${topics}/trimmed/trim`);
    t.same([await backlogOf(client, 'expiring'), await backlogOf(client, 'evicting'), await storedOf(client)], [4, 4, 4]);
    t.equal(await statusOf(world.clientOf(await world.roleToken('ann')).admin.delete('brokers/deletionHold')), 401);
    t.match((await world.command('admin', 'resume-deletion')).output, /has resumed/);
    await until(async () => (await backlogOf(client, 'expiring')) + (await backlogOf(client, 'evicting')) === 0);
    await until(() => client.admin.post(`${topics}/trimmed/trim`).then(async () => (await storedOf(client)) === 0));
  });
  await world.run(async (client) => {
    for (const topic of shapes) t.same(await received(client, topic, 'late', 4), waiting, topic);
    for (const said of [/has resumed in full/, /is not on hold/]) t.match((await world.command('admin', 'resume-deletion', '--final')).output, said);
    await client.admin.put(`${topics}/plain/subscription/new`);
    await client.producer('plain').send('later');
    t.same(await received(client, 'plain', 'new', 1), ['later']);
  });
});

t.test('older metadata without the latest partitions and segments → keys keep their order, and stay deleted', { timeout: 180_000 }, async (t) => {
  const world = await standalone(t);
  const segments = 'scalable/public/default';
  const keys = [...'abcdefgh'];
  const scalable = ['created', 'split', 'converted'];
  const all = [...scalable, 'grown'];
  const send = async (client: Client, names: string[], value: string, some = keys) => {
    for (const topic of names) await Promise.all(some.map((key) => client.producer(topic).send(value, { key })));
  };
  const prepare = async ({ admin }: Client, topic: string) => {
    await admin.put(`${topics}/${topic}/subscription/billing`);
    await admin.post(`${topics}/${topic}/compactionThreshold`, 10_000_000);
  };
  await world.run(async (client) => {
    await client.admin.put(`${segments}/split?numInitialSegments=2`);
    for (const topic of ['converted', 'grown']) await client.admin.put(`${topics}/${topic}/partitions`, 2);
    for (const topic of ['split', 'converted', 'grown']) await prepare(client, topic);
    await send(client, ['split', 'converted', 'grown'], '1');
  });
  world.copyMetadata();
  await world.run(async (client) => {
    await client.admin.put(`${segments}/created?numInitialSegments=2`);
    await send(client, ['created'], '1');
    for (const path of ['split/split/0', 'split/merge/3/1', 'created/split/1', 'converted/migrate']) await client.admin.post(`${segments}/${path}`);
    await client.admin.post(`${topics}/grown/partitions`, 3);
  });
  await world.run(async (client) => {
    await send(client, all, '2');
    await send(client, all, '', keys.slice(0, 4));
  });
  const report = await world.restore();
  for (const topic of scalable) t.match(report, `segments restored: persistent://public/default/${topic} `);
  t.match(report, /partitions restored: \S+grown has 3.*the order of its keys is lost/s);

  await world.run(async (client) => {
    await send(client, all, '3', keys.slice(4));
    // Only the first topic has lost its subscription, and so needs the hold.
    for (const topic of scalable) {
      const consumer = await client.consumer(topic, 'billing');
      const values = keys.map(() => '');
      for (let count = 0; count < 3 * keys.length; count++) {
        const message = await consumer.receive({ timeoutMs: 20_000 });
        if (message === undefined) break;
        values[keys.indexOf(message.key as string)] += message.text || '-';
        message.ack();
      }
      t.same(values, ['12-', '12-', '12-', '12-', '123', '123', '123', '123'], topic);
      await consumer.close();
      await client.admin.delete('brokers/deletionHold?final=true');
    }
    for (const topic of all) {
      await client.admin.put(`${topics}/${topic}/compaction`);
      const { partitions } = (await client.admin.get(`${topics}/${topic}/partitioned-stats`)) as { partitions: object };
      for (const name of Object.keys(partitions))
        await until(async () => ((await client.admin.get(`${name.replace(':/', '')}/compaction`)) as { status: string }).status === 'SUCCESS');
      const table = client.tableView(topic);
      await table.ready();
      t.same(
        keys.map((key) => table.get(key)),
        [undefined, undefined, undefined, undefined, 3, 3, 3, 3],
        topic,
      );
      await table.close();
    }
  });
});

t.test('older metadata without the latest revocations → they are in force again, and other tokens work', { timeout: 180_000 }, async (t) => {
  const world = await standalone(t);
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const userToken = (issuer: string, user: string) =>
    issueUserToken(JSON.stringify({ kid: `daybook:public/${issuer}`, ...privateKey.export({ format: 'jwk' }) }), {
      user,
      permissions: [{ topic: 'room', actions: ['consume'] }],
    });
  const first = await world.roleToken('app');
  const second = await world.roleToken('app');
  const good = await world.roleToken('app');
  await world.run(async ({ admin }) => {
    await admin.put(`${topics}/room`);
    await admin.post('namespaces/public/default/permissions/app', ['consume']);
    for (const name of ['web', 'old'])
      await admin.put(`tenants/public/issuers/${name}`, { publicKey: publicKey.export({ type: 'spki', format: 'pem' }) });
    await admin.put('tenants/public/revokedUsers/eve');
  });
  world.copyMetadata();
  await world.run(async ({ admin }) => {
    for (const token of [first, second]) await world.command('tokens', 'revoke', token);
    await Promise.all(['bob', 'carl'].map((user) => admin.put(`tenants/public/revokedUsers/${user}`)));
    await world.command('tokens', 'revoke-user', 'public', 'dan', '--topic', 'public/default/room');
    await admin.delete('tenants/public/issuers/old');
  });
  const users = await Promise.all([...['eve', 'bob', 'carl', 'dan', 'ann'].map((user) => userToken('web', user)), userToken('old', 'ann')]);
  for (const round of ['first', 'second']) {
    t.match(await world.restore(), /revoked again: user "bob" of public/, round);
    await world.run(async ({ admin }) => {
      await admin.delete('brokers/deletionHold?final=true');
      const statuses = await Promise.all([first, second, good, ...users].map((token) => statusOf(world.clientOf(token).history('room'))));
      t.same(statuses, [401, 401, 200, 403, 403, 403, 403, 200, 401], round);
    });
  }
});
