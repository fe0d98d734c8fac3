import type { Command } from '@daybook/proto';
import { type Logger, silentLogger } from '@daybook/runtime';
import t, { type Test } from 'tap';
import { replicatedEntry } from '../../features/replication/inbound/testing/replicated-entry.ts';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../shared/testing/tokens.ts';
import { RawClient } from './testing/raw-client.ts';

const producer = { topic: 't', producerId: 1n, requestId: 1n, producerName: 'pulsar.repl.a-->standalone' };
const send = { producerId: 1n, sequenceId: 3n };

async function started(t: Test) {
  const warnings: object[] = [];
  const logger: Logger = { ...silentLogger, warn: (fields, text) => /ordinary/.test(text) && warnings.push(fields), child: () => logger };
  const { base, frontEnd } = await frontEndUnderTest(t, { binary: { port: 0 }, config: withTokens, logger });
  const admin = async (method: string, path: string, body?: unknown) =>
    rest(base, method, `/admin/v2/${path}`, JSON.stringify(body), { headers: await as('root') });
  await admin('PUT', 'clusters/a', { replicatorRoles: ['from-a', 'ungranted'] });
  await admin('PUT', 'clusters/c', {});
  for (const role of ['from-a', 'app']) await admin('POST', `namespaces/public/default/permissions/${role}`, ['produce']);
  const open = async (role: string, command: Partial<Command<'CONNECT'>> = {}) => {
    const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl as string);
    t.teardown(() => client.socket.destroy());
    const credentials = { authMethodName: 'token', authData: Buffer.from(await tokenOf(role)) };
    const connected = await client.connect({ ...credentials, featureFlags: { supportsReplDedupByLidAndEid: true }, ...command });
    t.has(connected.command, { featureFlags: { supportsReplDedupByLidAndEid: true } });
    return client;
  };
  const stats = async () => (await admin('GET', 'persistent/public/default/t/stats')).json as { publishers: unknown[]; msgInCounter: number };
  return { admin, open, stats, warnings };
}

t.test('receipts → source positions with feature flag 6, whoever sends; as sent without it', async (t) => {
  const { open } = await started(t);
  for (const [role, isDeduplicated] of [
    ['root', true],
    ['app', false],
  ] as const) {
    const client = await open(role);
    await client.ask('PRODUCER', producer);
    const receipt = async (entry: Buffer) => (await client.ask('SEND', send, entry)).command;
    t.has(await receipt(replicatedEntry('7:2')), { sequenceId: 7n, highestSequenceId: 2n });
    t.has(await receipt(replicatedEntry('7:2')), { sequenceId: 7n, highestSequenceId: 2n, messageId: { entryId: isDeduplicated ? -1 : 3 } });
    t.has(await receipt(replicatedEntry('7:3', 'm', { markerType: 10 })), { sequenceId: 3n, highestSequenceId: -(2n ** 63n) });
    t.has(await receipt(replicatedEntry('seven')), { sequenceId: 3n, highestSequenceId: 0n });
  }
  const older = await open('root', { featureFlags: {} });
  await older.ask('PRODUCER', producer);
  t.has((await older.ask('SEND', send, replicatedEntry('7:4'))).command, { sequenceId: 3n, highestSequenceId: 0n });
});

t.test('authorisation → a registered cluster, and a superuser or one of its roles that may produce; a change applies at once', async (t) => {
  const { admin, open, stats } = await started(t);
  const cases = [
    ['root', 'a', 0],
    ['from-a', 'a', 0],
    ['app', 'a', 1],
    ['from-a', 'c', 1],
    ['root', 'unknown', 1],
    ['root', 'standalone', 1],
    ['root', '/', 1],
  ] as const;
  for (const [role, source, publishersCount] of cases) {
    const client = await open(role);
    t.equal((await client.ask('PRODUCER', { ...producer, producerName: `pulsar.repl.${source}-->standalone` })).type, 'PRODUCER_SUCCESS');
    t.equal((await stats()).publishers.length, publishersCount, `${role} for ${source}`);
    await client.ask('CLOSE_PRODUCER', producer);
  }
  t.has(await (await open('ungranted')).ask('PRODUCER', producer), { command: { error: 'AuthorizationError' } });
  const replicator = await open('from-a');
  const plain = await open('app');
  for (const client of [replicator, plain]) await client.ask('PRODUCER', producer);
  t.equal((await replicator.ask('SEND', send, replicatedEntry('7:0'))).type, 'SEND_RECEIPT');
  await admin('POST', 'clusters/a', { replicatorRoles: ['app'] });
  for (const client of [replicator, plain]) t.equal((await client.next()).type, 'CLOSE_PRODUCER');
});

t.test("Daybook's replicator with the receiver as its source, or another target → refused; Pulsar may use any names", async (t) => {
  const { open } = await started(t);
  const refused = { command: { error: 'NotAllowedError', message: /^Wrong cluster/ } };
  for (const [role, name, response] of [
    ['root', 'standalone-->b@1', refused],
    ['app', 'standalone-->b@1', refused],
    ['app', 'standalone-->b', { type: 'PRODUCER_SUCCESS' }],
    ['from-a', 'a-->b@1', refused],
    ['app', 'a-->b@1', { type: 'PRODUCER_SUCCESS' }],
    ['from-a', 'a-->b', { type: 'PRODUCER_SUCCESS' }],
    ['from-a', 'a', { type: 'PRODUCER_SUCCESS' }],
  ] as const)
    t.match(await (await open(role)).ask('PRODUCER', { ...producer, producerName: `pulsar.repl.${name}` }), response, `${role} as ${name}`);
});

t.test('replicators that are treated as ordinary producers → one warning for their connection, with the cause', async (t) => {
  const { open, warnings } = await started(t);
  for (const [role, source] of [
    ['from-a', 'a'],
    ['app', 'a'],
    ['root', 'unknown'],
  ] as const) {
    const client = await open(role);
    for (const producerId of [1n, 2n])
      await client.ask('PRODUCER', { ...producer, topic: `t${producerId}`, producerId, producerName: `pulsar.repl.${source}` });
  }
  t.match(warnings, { length: 2, 0: { role: 'app', cause: /replicatorRoles/ }, 1: { cluster: 'unknown', cause: /not registered/ } });
});

t.test('situation 3: a send is refused → nothing behind it is stored, and its retry is no duplicate', async (t) => {
  const { open, stats } = await started(t);
  for (const [ledgerId, clientVersion] of ['Daybook', 'Pulsar-Java-v4.0.8'].entries()) {
    const client = await open('from-a', { clientVersion });
    await client.ask('PRODUCER', producer);
    const entries = [0, 1, 2].map((entryId) => replicatedEntry(`${ledgerId}:${entryId}`));
    for (const [index, entry] of entries.entries()) client.send('SEND', send, index === 1 ? Buffer.concat([entry, Buffer.from('damage')]) : entry);
    t.equal((await client.next()).type, 'SEND_RECEIPT');
    const cause = { command: { error: 'PersistenceError', message: /checksum/ } };
    if (ledgerId === 0) t.match(await client.next(), cause);
    t.equal((await client.next()).type, 'CLOSE_PRODUCER');
    if (ledgerId === 1) t.match(await client.ask('PRODUCER', producer), cause);
    t.equal((await stats()).msgInCounter, 3 * ledgerId + 1);
    await client.ask('PRODUCER', producer);
    for (const entry of entries.slice(1)) t.notHas((await client.ask('SEND', send, entry)).command, { messageId: { entryId: -1 } });
  }
});
