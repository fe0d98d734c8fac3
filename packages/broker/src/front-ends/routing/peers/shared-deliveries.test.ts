import type { Socket } from 'node:net';
import { type Position, parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { EntryDelivery } from '../../../features/subscriptions/base/decoded-entry.ts';
import { frontEndUnderTest, rest, TestClient } from '../../shared/testing/front-end-under-test.ts';
import { SharedDeliveriesIn, SharedDeliveriesOut } from './shared-deliveries.ts';

t.test('an entry is delivered in many frames → it crosses once while the other broker keeps it, and again afterwards', async (t) => {
  const incoming = new SharedDeliveriesIn();
  const received: string[] = [];
  let crossedCount = 0;
  const outgoing = new SharedDeliveriesOut(new RealClock(), (frame, entries) => {
    crossedCount += entries.length;
    incoming.received(JSON.parse(JSON.stringify(frame)), entries as Buffer[], (channelId, all) =>
      received.push(`${channelId}: ${all.map(({ entry }) => `${entry.position.entryId}=${entry.payload[0]}`)}`),
    );
  });
  const deliveries = Array.from(
    { length: 30 },
    (_, entryId) => new EntryDelivery({ position: { ledgerId: 1, entryId } as Position, payload: Buffer.alloc(200_000, entryId) }),
  );
  const send = (channelId: number, ...indexes: number[]) => {
    outgoing.add(
      channelId,
      indexes.map((index) => deliveries[index] as EntryDelivery),
    );
    outgoing.flush();
  };
  send(1, 0);
  send(2, 0, 1);
  send(3, 1);
  t.same([received.splice(0), crossedCount], [['1: 0=0', '2: 0=0,1=1', '3: 1=1'], 2]);
  send(1, ...deliveries.keys());
  send(2, 0, 29);
  t.same([received[1], crossedCount], ['2: 0=0,29=29', 31]);
});

t.test('many readers on another broker → a message crosses once, and each keeps its filter and window', async (t) => {
  const path = 'persistent/public/default/t';
  const far = await frontEndUnderTest(t);
  const topic = await far.broker.topics.load(parseTopicName('t'), { create: true });
  const near = await frontEndUnderTest(t, { cluster: far.cluster });
  const producer = await TestClient.open(far.base, `producer/${path}`);
  const links: Socket[] = [];
  far.frontEnd.server.prependListener('upgrade', (_, socket: Socket) => links.push(socket));
  const client = await TestClient.open(near.base, 'multiplex');
  const queries = ["filter=key%3D'a'", 'receiverQueueSize=1', ...Array(48).fill('')];
  for (const [index, query] of queries.entries()) client.send({ open: index + 1, path: `/ws/v2/reader/${path}?${query}` });
  await client.take(50);
  const [link] = links as [Socket];
  const bytesBefore = link.bytesWritten;
  for (const key of ['b', 'a']) {
    producer.send({ key, payload: Buffer.alloc(20_000).toString('base64') });
    await producer.take(1);
  }
  await until(() => client.frames.length === 98);
  const of = (id: number) => client.frames.filter((frame) => frame.endsWith(`#${id}`)).map((frame) => JSON.parse(frame.replace(/#\d+$/, '')));
  t.same(
    [1, 2, 3, 50].map((id) => of(id).map(({ key }) => key)),
    [['a'], ['b'], ['b', 'a'], ['b', 'a']],
  );
  // The full window has made its reader read by itself, but nothing has crossed for that yet.
  t.ok(link.bytesWritten - bytesBefore < 45_000, `${link.bytesWritten - bytesBefore} bytes`);
  client.send(`${JSON.stringify({ messageId: of(2)[0].messageId })}#2`);
  await until(() => of(2).length === 2);
  t.equal(topic.stats().msgOutCounter, 99);
  t.same([near.errors, far.errors], [[], []]);
});

t.test('a topic has a reader on another broker → further ones need no lookup, until the topic is gone', async (t) => {
  const path = 'persistent/public/default/t';
  const far = await frontEndUnderTest(t);
  await far.broker.topics.load(parseTopicName('t'), { create: true });
  const near = await frontEndUnderTest(t, { cluster: far.cluster });
  const lookups = t.capture(near.broker, 'owner', near.broker.owner);
  const client = await TestClient.open(near.base, 'multiplex');
  const open = async (id: number) => {
    client.send({ open: id, path: `/ws/v2/reader/${path}` });
    t.match(await client.take(1), [{ opened: id }]);
    return lookups().length;
  };
  t.same([await open(1), await open(2)], [1, 0]);
  await rest(far.base, 'DELETE', `/admin/v2/${path}?force=true`);
  t.match(await client.take(2), [{ code: 4404 }, { code: 4404 }]);
  lookups();
  client.send({ open: 3, path: `/ws/v2/reader/${path}` });
  await client.take(1);
  t.ok(lookups().length > 0);
});
