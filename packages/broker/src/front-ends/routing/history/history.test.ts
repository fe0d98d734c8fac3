import { encodeMessage, joinBatch, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { historyLimits } from '../../../common/contract/history.ts';
import { scanLimits } from '../../../common/contract/scan.ts';
import { frontEndUnderTest, rest, TestClient } from '../../shared/testing/front-end-under-test.ts';

const namespace = 'persistent/public/default';
const owner = await frontEndUnderTest(t);
await rest(owner.base, 'PUT', `/admin/v2/${namespace}/parts/partitions`, '2');
const other = await frontEndUnderTest(t, { cluster: owner.cluster });
const { base } = other;

const textsOf = (frames) => frames.map(({ payload }) => Buffer.from(payload, 'base64').toString());

async function open(kind: string, rest: string): Promise<TestClient> {
  const client = await TestClient.open(base, `${kind}/${namespace}/${rest}`);
  t.teardown(() => client.socket.terminate());
  return client;
}

async function publish(topic: string, texts: string[]): Promise<string[]> {
  const body = JSON.stringify({ messages: texts.map((payload) => ({ payload })) });
  const { json } = await rest(base, 'POST', `/topics/${namespace}/${topic}`, body);
  return json.messagePublishResults.map(({ messageId }) => messageId);
}

/** Appends entries at the topic's owner, as a Pulsar client would send them. */
async function append(topic: string, entries: { text: string | Buffer; metadata?: object }[]): Promise<void> {
  await rest(owner.base, 'PUT', `/admin/v2/${namespace}/${topic}`);
  const name = parseTopicName(topic);
  const broker = [owner.broker, other.broker].find(({ topics }) => topics.isLoaded(name));
  const loaded = await broker.topics.load(name, { create: false });
  const session = { published() {}, publishFailed: (_, error) => t.error(error), ended() {} };
  const producer = await loaded.addProducer({ caller: { role: undefined, address: '' }, producerName: 'p' }, session);
  for (const [at, { text, metadata }] of entries.entries()) {
    const facts = { producerName: 'p', sequenceId: BigInt(at), publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [], ...metadata };
    producer.publish(encodeMessage({ metadata: facts, payload: Buffer.from(text) }), facts);
  }
  await until(() => loaded.storage.log.entriesCount === entries.length);
  producer.close();
}

t.test('a page in text frames, and a reader that starts after its cursor', async (t) => {
  await publish('parts-partition-0', ['a', 'b']);
  await publish('parts-partition-1', ['c', 'd']);
  const frames = await (await open('history', 'parts?count=3')).take(4);
  const { before } = frames.pop();
  t.same(textsOf(frames), ['b', 'c', 'd']);
  t.match(await (await open('history', `parts?before=${before}`)).take(2), [{ payload: btoa('a') }, { before: null }]);
  t.same(textsOf(await (await open('reader', `parts?messageId=${before}`)).take(3)).sort(), ['b', 'c', 'd']);
});

t.test('a partition is divided at a time that its clock has not reached → its next message lies after that time', async (t) => {
  await publish('behind', ['a']);
  const topic = { name: parseTopicName('behind') };
  const storedAtMs = Date.now() + 30_000;
  const divide = () => owner.broker.cluster.at(topic, { caller: { role: undefined, address: '' } }).call('topic', 'gapAt', { storedAtMs });
  const gap = await divide();
  await publish('behind', ['b']);
  t.same(await divide(), gap);
});

t.test('a reader with `last` and the page before its first message have each message once, while producers write', async (t) => {
  for (let round = 0; round < 8; round++) {
    const topic = `busy${round}`;
    await rest(base, 'PUT', `/admin/v2/${namespace}/${topic}/partitions`, '3');
    const sent = [0, 1, 2].map((partition) => Array.from({ length: 4 }, (_, at) => `${partition}.${at}`));
    const early = round % 2 === 0 ? await open('reader', `${topic}?last=2`) : undefined;
    const writing = sent.map(async (texts, partition) => {
      for (const text of texts) await publish(`${topic}-partition-${partition}`, [text]);
    });
    const reader = early ?? (await open('reader', `${topic}?last=2`));
    await Promise.all(writing);
    const frames = await reader.take(1);
    const page = await open('history', `${topic}?before=${encodeURIComponent(frames[0].messageId)}`);
    for (let [frame] = await page.take(1); frame.before === undefined; [frame] = await page.take(1)) frames.push(frame);
    frames.push(...(await reader.take(12 - frames.length)));
    t.same(textsOf(frames).sort(), sent.flat());
  }
});

t.test('acknowledgements in numbers', async (t) => {
  await rest(base, 'PUT', `/admin/v2/${namespace}/acks/partitions`, '2');
  const consumer = await open('consumer', 'acks/s');
  const ids = await publish('acks-partition-1', ['a', 'b', 'c', 'd']);
  const { end } = (await rest(base, 'POST', `/admin/v2/${namespace}/acks-partition-1/scan`, '{}')).json;
  await publish('acks-partition-1', ['e']);
  await consumer.take(5);
  const backlog = async () => {
    consumer.send({ type: 'isEndOfTopic' });
    await consumer.take(1);
    return (await rest(base, 'GET', `/admin/v2/${namespace}/acks/partitioned-stats`)).json.subscriptions.s.msgBacklog;
  };
  consumer.send({ messageIds: [ids[1], ids[2].replace(/:1$/, '')] });
  t.equal(await backlog(), 3);
  consumer.send({ type: 'acknowledgeCumulative', messageId: end });
  t.equal(await backlog(), 1, 'a cursor does not cover the message after it');
  await rest(base, 'POST', `/admin/v2/${namespace}/acks-partition-1/subscription/s/expireMessages`, JSON.stringify(end));
  await rest(base, 'POST', `/admin/v2/${namespace}/acks-partition-1/subscription/s/skip/${end}`);
  t.equal(await backlog(), 1, 'also over REST');
});

t.test('chunks count as one message; redriven ones are left out, and an encrypted one is a gap', async (t) => {
  const chunk = (text, chunkId) => ({ text, metadata: { uuid: 'u', chunkId, chunksCount: 2, totalChunkBytes: 2 } });
  const encrypted = { text: '?', metadata: { encryptionKeys: [{ key: 'k', value: Buffer.alloc(1), metadata: [] }] } };
  await append('odd', [encrypted, { text: 'a' }, chunk('b', 0), chunk('c', 1), { text: 'x', metadata: { onlyForSubscription: 's' } }, { text: 'd' }]);
  t.same(textsOf(await (await open('reader', 'odd?last=2')).take(2)), ['bc', 'd']);
  const [gap, ...frames] = await (await open('history', 'odd')).take(5);
  t.same([gap, frames.pop(), textsOf(frames)], [{ gap: true }, { before: null }, ['a', 'bc', 'd']]);
});

t.test("a batch of several keys: pages, readers and marks see only the filter's messages", async (t) => {
  const batch = (...texts) => ({
    text: joinBatch(texts.map((text) => ({ metadata: { properties: [], partitionKey: text[0] }, payload: Buffer.from(text) }))),
    metadata: { messagesInBatch: texts.length, partitionKey: texts[0][0] },
  });
  const opaque = { text: '?', metadata: { messagesInBatch: 2, partitionKey: 'a' } };
  await append('mixed', [batch('a1', 'b1', 'a2', 'b2', 'a3'), opaque, batch('b3', 'a4', 'b4')]);
  const query = "mixed?filter=key='a'";
  const frames = await (await open('history', `${query}&count=2`)).take(3);
  const older = await (await open('history', `${query}&before=${frames.pop().before}`)).take(3);
  t.same([older.pop(), textsOf([...older, ...frames])], [{ before: null }, ['a1', 'a2', 'a3', 'a4']]);
  t.same(textsOf(await (await open('reader', `${query}&last=3`)).take(3)), ['a2', 'a3', 'a4']);
  const inbox = await open('inbox', query);
  await inbox.take(1);
  inbox.send({ type: 'markRead', messageId: frames[0].messageId });
  t.same(
    (await inbox.take(1))[0].marks.unread,
    [...older, frames[1]].map(({ messageId }) => messageId),
  );
});

t.test('a search without the index stops at its limit, and says so', async (t) => {
  const usual = { history: { ...historyLimits }, scan: { ...scanLimits } };
  Object.assign(historyLimits, { scannedMessages: 10, scannedPerMatch: 0 });
  Object.assign(scanLimits, { scannedMessages: 5 });
  t.teardown(() => {
    Object.assign(historyLimits, usual.history);
    Object.assign(scanLimits, usual.scan);
  });
  const keyed = (text) => ({ text, metadata: { partitionKey: text } });
  await append('sparse', [keyed('old'), ...Array.from({ length: 12 }, () => ({ text: '' })), keyed('new')]);
  const query = 'sparse?filter=key%20EXISTS';
  t.match(await (await open('reader', `${query}&last=2&gapNotices=true`)).take(2), [{ gap: true }, { key: 'new' }]);
  const [newest, { before }] = await (await open('history', query)).take(2);
  t.match([newest, ...(await (await open('history', `${query}&before=${before}`)).take(2))], [{ key: 'new' }, { key: 'old' }, { before: null }]);
});

t.test('bad parameters → 400 with their names', async (t) => {
  const queries = [
    'last=0',
    'last=x',
    'last=1&startTime=5',
    'last=1&messageId=earliest',
    'last=1&readCompacted=true',
    'startTime=today',
    'messageId=7:',
    'messageId=earliest,latest',
  ];
  for (const query of queries) await t.rejects(open('reader', `parts?${query}`), { status: 400, body: new RegExp(query.split('=')[0]) }, query);
  await t.rejects(open('history', 'parts?before=7:1,8:1'), { status: 400, body: /before/ });
  await t.rejects(open('history', 'parts?before=@7:1:9:0'), { status: 409 });
});
