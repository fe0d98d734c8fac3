import t, { type Test } from 'tap';
import { frontEndUnderTest, rest, TestClient, TestCluster, type UnderTest } from '../shared/testing/front-end-under-test.ts';

const topic = 'persistent/public/default/t';
const admin = `/admin/v2/${topic}`;
const partitionsOf = (count: number) => Array.from({ length: count }, (_, index) => `persistent://public/default/t-partition-${index}`);

/** Two brokers that share the partitions of one topic. */
async function twoBrokers(t: Test, partitions = 12): Promise<{ a: UnderTest; b: UnderTest }> {
  const cluster = new TestCluster();
  // Many bundles, so that both brokers get some of the partitions, whatever their ports.
  const options = { cluster, config: { defaultNumberOfNamespaceBundles: 256 } };
  const a = await frontEndUnderTest(t, options);
  const b = await frontEndUnderTest(t, options);
  t.equal((await rest(a.base, 'PUT', `${admin}/partitions`, String(partitions))).status, 204);
  return { a, b };
}

async function owners({ base }: UnderTest, partitions: number): Promise<Set<unknown>> {
  const answers = await Promise.all(partitionsOf(partitions).map((_, i) => rest(base, 'GET', `/lookup/v2/topic/${topic}-partition-${i}`)));
  return new Set(answers.map(({ json }) => (json as { httpUrl: string }).httpUrl));
}

function partitionIn(id: unknown): number {
  const bytes = Buffer.from(String(id), 'base64');
  // Fields 1 and 2 are varints; field 3 follows as 0x18.
  let at = 0;
  for (let field = 0; field < 2; field++) {
    at++;
    while ((bytes[at++] ?? 0) >= 0x80);
  }
  return bytes[at] === 0x18 ? (bytes[at + 1] ?? -1) : -1;
}

const text = (frame: Record<string, unknown>) => Buffer.from(String(frame.payload), 'base64').toString();
const payload = (words: string) => Buffer.from(words).toString('base64');

t.test('a socket on a whole topic whose partitions are with two brokers → each gets its share, and all come back', async (t) => {
  const { a, b } = await twoBrokers(t);
  t.equal((await owners(a, 12)).size, 2, 'the test is about two brokers');
  const consumer = await TestClient.open(b.base, `consumer/${topic}/s`);
  const producer = await TestClient.open(a.base, `producer/${topic}?messageRoutingMode=RoundRobinPartition`);
  const sent = Array.from({ length: 36 }, (_, i) => `m${i}`);
  for (const words of sent) producer.send({ payload: payload(words), context: words });
  const answers = await producer.take(36);
  t.same(answers.map(({ context }) => context).sort(), [...sent].sort());
  const placeOf = new Map(answers.map(({ context, messageId }) => [context, messageId]));
  const shares = Array.from({ length: 12 }, (_, index) => answers.filter(({ messageId }) => partitionIn(messageId) === index).length);
  t.same(shares, new Array(12).fill(3));
  const got = await consumer.take(36);
  t.same(got.map(text).sort(), [...sent].sort());
  for (const frame of got) t.equal(frame.messageId, placeOf.get(text(frame)));
  // Acknowledgements find their partition.
  for (const { messageId } of got) consumer.send({ messageId });
  await consumer.settled();
  const backlog = async () => {
    const { json } = await rest(a.base, 'GET', `${admin}/partitioned-stats`);
    return json as { subscriptions: { s: { msgBacklog: number } }; msgInCounter: number; partitions: object };
  };
  let stats = await backlog();
  for (let tries = 0; tries < 100 && stats.subscriptions.s.msgBacklog > 0; tries++) stats = await backlog();
  t.same([stats.subscriptions.s.msgBacklog, stats.msgInCounter, Object.keys(stats.partitions)], [0, 36, partitionsOf(12)]);
  t.same([a.errors, b.errors], [[], []]);
});

t.test('a key → always the partition that Pulsar’s clients choose, in order', async (t) => {
  const { base } = await frontEndUnderTest(t);
  await rest(base, 'PUT', `${admin}/partitions`, '5');
  for (const [scheme, hashes] of [
    // Of "a" and "order-17": Java's String.hashCode, and Murmur3.
    ['JavaStringHash', [97 % 5, 1234255109 % 5]],
    ['Murmur3_32Hash', [1009084850 % 5, 63080384 % 5]],
  ] as const) {
    const producer = await TestClient.open(base, `producer/${topic}?hashingScheme=${scheme}`);
    for (const key of ['a', 'order-17']) producer.send({ payload: '', key });
    t.same(
      (await producer.take(2)).map(({ messageId }) => partitionIn(messageId)),
      hashes,
      scheme,
    );
    producer.send({ payload: '', key: 'a' });
    t.equal(partitionIn((await producer.take(1))[0]?.messageId), hashes[0]);
    producer.socket.terminate();
  }
});

t.test('a producer connects again and sends its lists again → they go where they went, and are stored once', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: { brokerDeduplicationEnabled: true } });
  await rest(base, 'PUT', `${admin}/partitions`, '5');
  for (const routing of ['SinglePartition', 'RoundRobinPartition']) {
    const places: number[][] = [];
    for (const _ of [1, 2]) {
      const producer = await TestClient.open(base, `producer/${topic}?producerName=p-${routing}&messageRoutingMode=${routing}`);
      for (let sequenceId = 0; sequenceId < 20; sequenceId++) producer.send([{ payload: payload('x'), sequenceId }]);
      const answers = (await producer.take(20)) as unknown as [{ messageId: string }][];
      places.push(answers.map(([{ messageId }]) => partitionIn(messageId)));
      producer.socket.close();
      await producer.end();
    }
    t.same(places[0], places[1]);
    t.equal(new Set(places[0]).size, routing === 'SinglePartition' ? 1 : 5, routing);
  }
  const [one, two] = [1, 2].map((id) => ({ payload: '', key: `k${id}` })) as [object, object];
  const mixed = await TestClient.open(base, `producer/${topic}?producerName=mixed`);
  // Both times the second message is 18, though it goes elsewhere.
  for (const _ of [1, 2]) mixed.send([{ ...one, sequenceId: 17 }, two, { ...two, sequenceId: 1.5 }, { ...one, sequenceId: 'x' }]);
  const answers = (await mixed.take(2)) as unknown as { result: string; messageId: string }[][];
  t.same(
    answers.map((list) => list.map(({ result, messageId = '' }) => (result === 'ok' ? messageId.startsWith('CP//') : 'refused'))),
    [
      [false, false, true, 'refused'],
      [true, true, true, 'refused'],
    ],
  );
  const consumer = await TestClient.open(base, `consumer/${topic}/s?subscriptionInitialPosition=Earliest`);
  t.equal((await consumer.take(42)).length, 42);
  await consumer.settled();
  t.same(consumer.frames, [], 'none of them twice');
  consumer.send({ type: 'seek', messageId: 'earliest' });
  t.equal((await consumer.take(43)).filter(({ seek }) => seek === 'done').length, 1, 'all partitions have answered');
});

t.test('a topic grows → connected sockets get the new partitions at once, and subscriptions have them when nobody is connected', async (t) => {
  const { a, b } = await twoBrokers(t, 2);
  await rest(a.base, 'PUT', `${admin}/subscription/idle`, '"earliest"');
  const consumer = await TestClient.open(a.base, `consumer/${topic}/s`);
  const reader = await TestClient.open(b.base, `reader/${topic}`);
  t.equal((await rest(b.base, 'POST', `${admin}/partitions`, '6')).status, 204);
  const producer = await TestClient.open(b.base, `producer/${topic}?messageRoutingMode=RoundRobinPartition`);
  for (let i = 0; i < 6; i++) producer.send({ payload: payload(`m${i}`) });
  await producer.take(6);
  for (const client of [consumer, reader]) t.equal(new Set((await client.take(6)).map(text)).size, 6);
  const late = await TestClient.open(b.base, `consumer/${topic}/idle`);
  t.equal((await late.take(6)).length, 6);
});

t.test('partitions change hands, one broker ends → a consumer and a reader go on without a gap', async (t) => {
  const { a, b } = await twoBrokers(t);
  const consumer = await TestClient.open(a.base, `consumer/${topic}/s?subscriptionType=Shared`);
  const publish = async (words: string) => {
    const producer = await TestClient.open(a.base, `producer/${topic}?messageRoutingMode=RoundRobinPartition`);
    for (let i = 0; i < 12; i++) producer.send({ payload: payload(words) });
    await producer.take(12);
    producer.socket.terminate();
  };
  await publish('before');
  for (const { messageId } of await consumer.take(12)) consumer.send({ messageId });
  await consumer.settled();
  const reader = await TestClient.open(a.base, `reader/${topic}?tellStart=true`);
  t.match(await reader.take(1), [{ start: /^earliest(,[\w/+=]+){12}$/ }], 'for who has to connect again');
  t.equal((await rest(a.base, 'PUT', `${admin}/unload`)).status, 204);
  await b.frontEnd.close();
  await b.broker.close();
  await publish('after');
  const seen = new Set<unknown>();
  while (seen.size < 12) for (const frame of await consumer.take(1)) if (text(frame) === 'after') seen.add(frame.messageId);
  t.equal(consumer.closed, undefined);
  t.same(new Set((await reader.take(12)).map(text)), new Set(['after']), 'a reader that has got nothing yet, too');
});

t.test('deletion → refused while somebody uses a partition, and nothing is lost; by force it ends the sockets, and the name is free', async (t) => {
  const { a, b } = await twoBrokers(t, 4);
  const producer = await TestClient.open(b.base, `producer/${topic}`);
  producer.send({ payload: payload('kept') });
  await producer.take(1);
  t.match(await rest(a.base, 'DELETE', `${admin}/partitions`), { status: 412, json: { reason: 'Topic has active producers/subscriptions' } });
  const reader = await TestClient.open(a.base, `reader/${topic}?messageId=earliest`);
  t.same((await reader.take(1)).map(text), ['kept']);
  t.equal((await rest(a.base, 'DELETE', `${admin}/partitions?force=true`)).status, 204);
  t.match(await producer.end(), { code: 4404, reason: /deleted/ });
  t.match(await reader.end(), { code: 4404, reason: /deleted/ });
  t.same((await rest(b.base, 'GET', '/admin/v2/persistent/public/default')).json, []);
  t.match(
    await TestClient.open(b.base, `producer/${topic}`).catch((error: unknown) => error),
    { status: 409 },
    'clients that come back do not make a plain topic of it',
  );
  t.equal((await rest(b.base, 'PUT', `${admin}/partitions`, '2')).status, 204);
  t.same((await rest(b.base, 'GET', '/admin/v2/persistent/public/default')).json, partitionsOf(2));
});

t.test('a topic is made by a client where its namespace wants partitions → it gets them, on whichever broker', async (t) => {
  const { a, b } = await twoBrokers(t, 1);
  const rule = JSON.stringify({ allowAutoTopicCreation: true, topicType: 'partitioned', defaultNumPartitions: 3 });
  t.equal((await rest(a.base, 'POST', '/admin/v2/namespaces/public/default/autoTopicCreation', rule)).status, 204);
  for (const [index, { base }] of [a, b].entries()) {
    await TestClient.open(base, `producer/persistent/public/default/new-${index}`);
    t.match(await rest(base, 'GET', `/admin/v2/persistent/public/default/new-${index}/partitions`), { json: { partitions: 3 } });
  }
  await rest(a.base, 'POST', '/admin/v2/namespaces/public/default/autoTopicCreation', '{"allowAutoTopicCreation":false}');
  t.match(await TestClient.open(a.base, 'producer/persistent/public/default/none').catch((error: unknown) => error), {
    status: 404,
    body: /create it first/,
  });
});

t.test('pull mode on several partitions → as many messages as were permitted, from wherever they are', async (t) => {
  const { a } = await twoBrokers(t, 4);
  const consumer = await TestClient.open(a.base, `consumer/${topic}/s?pullMode=true&subscriptionInitialPosition=Earliest`);
  const producer = await TestClient.open(a.base, `producer/${topic}?messageRoutingMode=RoundRobinPartition`);
  for (let i = 0; i < 8; i++) producer.send({ payload: payload(`m${i}`) });
  await producer.take(8);
  for (let i = 0; i < 8; i++) {
    consumer.send({ type: 'permit', permitMessages: 1 });
    await consumer.take(1);
    await consumer.settled();
    t.equal(consumer.frames.length, 0);
  }
});

t.test('the end of all partitions → the end of the topic', async (t) => {
  const { a, b } = await twoBrokers(t, 4);
  const consumer = await TestClient.open(b.base, `consumer/${topic}/s`);
  const isEnd = async () => {
    consumer.send({ type: 'isEndOfTopic' });
    return (await consumer.take(1))[0];
  };
  t.equal((await rest(a.base, 'POST', `${admin}-partition-0/terminate`)).status, 200);
  t.same(await isEnd(), { endOfTopic: false });
  t.same(Object.keys((await rest(a.base, 'POST', `${admin}/terminate/partitions`)).json as object), ['0', '1', '2', '3']);
  t.same(await isEnd(), { endOfTopic: true });
});

t.test('a reader of all partitions → is told when it has taken all that was there when it began', async (t) => {
  const { a, b } = await twoBrokers(t, 4);
  const producer = await TestClient.open(a.base, `producer/${topic}?messageRoutingMode=RoundRobinPartition`);
  for (let i = 0; i < 8; i++) producer.send({ payload: payload(`m${i}`) });
  await producer.take(8);
  const reader = await TestClient.open(b.base, `reader/${topic}?messageId=earliest`);
  const isCaughtUp = async () => {
    reader.send({ type: 'isCaughtUp' });
    return (await reader.take(1))[0];
  };
  const messages = await reader.take(8);
  t.same(await isCaughtUp(), { caughtUp: false });
  for (const { messageId } of messages.slice(1)) reader.send({ messageId });
  t.same(await isCaughtUp(), { caughtUp: false });
  producer.send({ payload: payload('later') });
  await producer.take(1);
  await reader.take(1);
  reader.send({ messageId: messages[0]?.messageId });
  t.same(await isCaughtUp(), { caughtUp: true });
});

t.test('lists of messages → each to the partition of its key, one answer in the order of the list; binary frames come the same way', async (t) => {
  const { a, b } = await twoBrokers(t);
  const consumer = await TestClient.open(a.base, `consumer/${topic}/s?binary=true`);
  const producer = await TestClient.open(b.base, `producer/${topic}`);
  const keys = Array.from({ length: 20 }, (_, i) => `key-${i}`);
  const list = Buffer.from(JSON.stringify(keys.map((key) => ({ size: 1, key, context: key }))));
  const size = Buffer.alloc(4);
  size.writeUInt32BE(list.length);
  producer.send([...keys.map((key) => ({ payload: 'YQ==', key, properties: { n: 12345678901234567890n.toString() } })), { payload: '*' }]);
  producer.socket.send(Buffer.concat([size, list, Buffer.alloc(20, 'b')]));
  producer.send([{ payload: 'Yw==' }, { payload: 'Yw==' }]);
  producer.send([]);
  producer.send({ payload: 'Yw==', key: 'key-1', context: 'one' });
  const answers: unknown[] = await producer.take(5);
  const isOne = (answer: unknown) => (answer as { context?: string }).context === 'one';
  const single = answers.find(isOne) as Record<string, unknown>;
  const [first, second, third, fourth] = answers.filter((answer) => !isOne(answer)) as Record<string, unknown>[][];
  const placesOf = (of: Record<string, unknown>[] | undefined) => of?.slice(0, 20).map(({ messageId }) => partitionIn(messageId));
  t.same(placesOf(first), placesOf(second), 'a key keeps its partition');
  t.ok(new Set(placesOf(first)).size > 4);
  t.equal(partitionIn(single.messageId), placesOf(first)?.[1]);
  t.match(first?.[20], { result: 'send-error:7' });
  t.same(
    second?.map(({ context }) => context),
    keys,
  );
  t.equal(new Set(third?.map(({ messageId }) => partitionIn(messageId))).size, 1);
  t.match(fourth, { result: 'send-error:3' });
  const ids: string[] = [];
  for (let tries = 0; tries < 200 && ids.length < 43; tries++) {
    for (const frame of consumer.binaryFrames.splice(0)) {
      const messages = JSON.parse(frame.toString('utf8', 4, 4 + frame.readUInt32BE(0))) as { messageId: string }[];
      ids.push(...messages.map(({ messageId }) => messageId));
    }
    await consumer.settled();
  }
  const stored = [...(first ?? []).slice(0, 20), ...(second ?? []), ...(third ?? []), single].map(({ messageId }) => messageId);
  t.same([...ids].sort(), stored.sort());
  consumer.send({ messageIds: ids });
  await consumer.settled();
  let backlog = -1;
  for (let tries = 0; tries < 200 && backlog !== 0; tries++) {
    const { json } = await rest(a.base, 'GET', `${admin}/partitioned-stats`);
    backlog = (json as { subscriptions: { s: { msgBacklog: number } } }).subscriptions.s.msgBacklog;
  }
  t.equal(backlog, 0);
});
