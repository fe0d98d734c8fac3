import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { binaryFrame, messagesOf } from '../shared/testing/binary-frames.ts';
import { frontEndUnderTest, TestClient } from '../shared/testing/front-end-under-test.ts';

const topic = 'persistent/public/default/batches';
const base64 = (text: string) => Buffer.from(text).toString('base64');
const textOf = (frame: { payload?: unknown }) => Buffer.from(String(frame.payload), 'base64').toString();
type Answer = { result: string; messageId: string; context?: string };

/** The next frame, which is a list of answers. */
async function answers(client: TestClient): Promise<Answer[]> {
  return (await client.take(1))[0] as unknown as Answer[];
}

t.test('many messages in a frame → one entry, an id and an answer each, in order; a bad one is refused alone', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  const consumer = await TestClient.open(base, `consumer/${topic}/s`);
  const binaryConsumer = await TestClient.open(base, `consumer/${topic}/b?binary=true`);
  const producer = await TestClient.open(base, `producer/${topic}?producerName=p`);
  producer.send([{ payload: base64('a') }, { payload: '*', context: 'bad' }, { payload: base64('b'), properties: { x: 'ü' } }]);
  producer.send(binaryFrame([{ payload: Buffer.from('c') }, { payload: Buffer.from([0, 255]), eventTime: '2026-01-31T12:00:00Z' }]));
  producer.send('[7]');
  producer.send(Buffer.from('nonsense'));
  producer.send({ payload: base64('alone') });
  const [a, bad, b] = await answers(producer);
  t.match([a, bad, b], [{ result: 'ok' }, { result: 'send-error:7', context: 'bad' }, { result: 'ok' }]);
  const [c, d] = await answers(producer);
  t.match(await producer.take(3), [{ result: 'send-error:3' }, { result: 'send-error:3' }, { result: 'ok', errorCode: 0 }]);

  const frames = await consumer.take(5);
  t.same(frames.map(textOf), ['a', 'b', 'c', Buffer.from([0, 255]).toString(), 'alone']);
  t.same(
    frames.slice(0, 4).map(({ messageId }) => messageId),
    [a, b, c, d].map((answer) => answer?.messageId),
    'a message is delivered under the id its producer got',
  );
  t.match(frames[1], { properties: { x: 'ü' }, redeliveryCount: 0 });
  t.match(frames[3], { eventTime: '2026-01-31T12:00:00Z' });
  const stats = (await broker.topics.load(parseTopicName(`persistent://public/default/batches`), { create: false })).stats();
  t.match(stats, { msgInCounter: 5, subscriptions: { s: { msgBacklog: 3, unackedMessages: 5, msgOutCounter: 5 } } });

  const asBinary = [];
  while (asBinary.length < 5) asBinary.push(...messagesOf(await binaryConsumer.takeBinary()));
  t.same(
    asBinary.map(({ payload, ...rest }) => ({ ...rest, payload: Buffer.from(payload).toString('base64') })),
    frames,
    'binary frames say the same',
  );
});

t.test('messages of a frame with different keys or a delay → entries of their own, in the order of the frame', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, `producer/${topic}`);
  const keys = ['a', 'a', 'b', 'a', undefined, undefined];
  producer.send([...keys.map((key) => ({ payload: '', key })), { payload: '', deliverAfterMs: 1 }, { payload: '' }]);
  const ids = (await answers(producer)).map(({ messageId }) => Buffer.from(messageId, 'base64'));
  const entries = ids.map((id) => id[id.indexOf(0x10, 2) + 1]);
  t.same(entries, [0, 0, 1, 2, 3, 3, 4, 5]);
});

t.test(
  'acknowledged messages of a batch → never come again, the others do: after a negative acknowledgement, an unload, and cumulatively',
  async (t) => {
    const { base, broker } = await frontEndUnderTest(t);
    const path = `consumer/${topic}/s?negativeAckRedeliveryDelay=0`;
    let consumer = await TestClient.open(base, path);
    const producer = await TestClient.open(base, `producer/${topic}`);
    producer.send(['0', '1', '2', '3', '4', '5'].map((text) => ({ payload: base64(text) })));
    const first = await consumer.take(6);
    const ack = (index: number, more = {}) => consumer.send({ messageId: first[index]?.messageId, ...more });
    ack(1);
    ack(1);
    ack(4);
    ack(2, { type: 'negativeAcknowledge' });
    t.match(await consumer.take(1), [{ messageId: first[2]?.messageId, redeliveryCount: 1 }]);
    const name = parseTopicName('persistent://public/default/batches');
    await broker.topics.unload(name);
    t.same((await consumer.take(4)).map(textOf), ['0', '2', '3', '5'], 'what was acknowledged is kept with the cursor');
    ack(2, { type: 'acknowledgeCumulative' });
    await consumer.settled();
    consumer.socket.close();
    await consumer.end();
    consumer = await TestClient.open(base, path);
    t.same((await consumer.take(2)).map(textOf), ['3', '5']);
    consumer.send({ messageIds: [first[3]?.messageId, first[5]?.messageId] });
    await consumer.settled();
    const { subscriptions } = (await broker.topics.load(name, { create: false })).stats();
    t.match(subscriptions.s, { msgBacklog: 0, unackedMessages: 0 });
  },
);

t.test(
  'permits and batches: a window takes a batch whole, then nothing until there is room again; in pull mode each message needs its permit',
  async (t) => {
    const { base, broker } = await frontEndUnderTest(t);
    const consumer = await TestClient.open(base, `consumer/${topic}/s?receiverQueueSize=2`);
    const pulling = await TestClient.open(base, `consumer/${topic}/pull?pullMode=true`);
    const producer = await TestClient.open(base, `producer/${topic}`);
    for (const batch of ['a', 'b']) producer.send([0, 1, 2].map((index) => ({ payload: base64(`${batch}${index}`) })));
    await producer.take(2);
    const frames = await consumer.take(3);
    consumer.send({ messageId: frames[0]?.messageId });
    pulling.send({ type: 'permit', permitMessages: 1 });
    t.same((await pulling.take(1)).map(textOf), ['a0']);
    await consumer.settled();
    await pulling.settled();
    t.same([consumer.frames, pulling.frames], [[], []], 'two of three are still out, and the permit is used up');
    consumer.send({ messageId: frames[1]?.messageId });
    t.same((await consumer.take(3)).map(textOf), ['b0', 'b1', 'b2']);
    pulling.send({ type: 'permit', permitMessages: 4 });
    t.same((await pulling.take(4)).map(textOf), ['a1', 'a2', 'b0', 'b1']);
    await broker.topics.unload(parseTopicName('persistent://public/default/batches'), { role: undefined, address: '' });
    producer.send({ payload: '' });
    await producer.take(1);
    await pulling.settled();
    t.same(pulling.frames, [], 'none of them comes without a permit, also when the topic is served again');
    pulling.send({ type: 'permit', permitMessages: 2 });
    t.same((await pulling.take(2)).map(textOf), ['a0', 'a1'], 'nothing was acknowledged');
  },
);

t.test('readers and seek: an id within a batch → the messages behind it, or from it on', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, `producer/${topic}`);
  producer.send(['0', '1', '2'].map((text) => ({ payload: base64(text) })));
  const [, one, two] = await answers(producer);
  producer.send({ payload: base64('3') });
  await producer.take(1);
  const read = async (id: string | undefined) => TestClient.open(base, `reader/${topic}?messageId=${encodeURIComponent(id as string)}`);
  t.same((await (await read(one?.messageId)).take(2)).map(textOf), ['2', '3']);
  t.same((await (await read(two?.messageId)).take(1)).map(textOf), ['3']);
  const consumer = await TestClient.open(base, `consumer/${topic}/s?subscriptionInitialPosition=Latest`);
  consumer.send({ type: 'seek', messageId: one?.messageId });
  const frames = await consumer.take(4);
  t.same(frames.filter(({ seek }) => seek !== 'done').map(textOf), ['1', '2', '3']);
});

t.test('a producer sends again what it knows no answer to → stored once, by its sequence ids; also in the middle of a list', async (t) => {
  const { base, broker } = await frontEndUnderTest(t, { config: { brokerDeduplicationEnabled: true } });
  const duplicate = 'CP///////////wEQ////////////ATAA';
  const path = `producer/${topic}?producerName=p`;
  const first = await TestClient.open(base, path);
  first.send(['0', '1', '2'].map((text) => ({ payload: base64(text) })));
  await first.take(1);
  first.socket.close();
  await first.end();
  const second = await TestClient.open(base, `${path}&initialSequenceId=0`);
  second.send({ payload: base64('1') });
  t.match(await second.take(1), [{ result: 'ok', messageId: duplicate }]);
  second.send(binaryFrame(['2', '3', '4'].map((text) => ({ payload: Buffer.from(text), sequenceId: Number(text) }))));
  second.send([{ payload: base64('5') }, { payload: base64('0'), sequenceId: 0 }]);
  t.same(
    [...(await answers(second)), ...(await answers(second))].map(({ messageId }) => messageId === duplicate),
    [true, false, false, false, true],
  );
  const consumer = await TestClient.open(base, `consumer/${topic}/s?subscriptionInitialPosition=Earliest`);
  t.same((await consumer.take(6)).map(textOf), ['0', '1', '2', '3', '4', '5']);
  await consumer.settled();
  t.same(consumer.frames, []);
  await broker.topics.unload(parseTopicName('persistent://public/default/batches'));
});

t.test('no bookie answers, and the client gives up → it sends again under the same sequence id, and one is stored', async (t) => {
  const { base, cluster } = await frontEndUnderTest(t, { config: { brokerDeduplicationEnabled: true } });
  const path = `producer/${topic}?producerName=p&sendTimeoutMillis=100`;
  const first = await TestClient.open(base, path);
  first.send({ payload: base64('0') });
  await first.take(1);
  cluster.stall();
  first.send({ payload: base64('1') });
  t.match(await first.take(1), [{ result: 'send-error:8' }]);
  first.socket.close();
  await first.end();
  const second = await TestClient.open(base, `${path.replace('=100', '=10000')}&initialSequenceId=0`);
  second.send({ payload: base64('1') });
  second.send({ payload: base64('2') });
  await second.settled();
  t.same(second.frames, [], 'nobody can say yet whether it is stored');
  cluster.resume();
  const answers = await second.take(2);
  t.same(
    answers.map(({ messageId }) => messageId === 'CP///////////wEQ////////////ATAA'),
    [true, false],
  );
  const consumer = await TestClient.open(base, `consumer/${topic}/s?subscriptionInitialPosition=Earliest`);
  t.same((await consumer.take(3)).map(textOf), ['0', '1', '2']);
});

t.test('it is not known whether a list was stored → the socket is closed, so that nothing gets past it; sent again, all is there once', async (t) => {
  const { base, broker, cluster } = await frontEndUnderTest(t, { config: { brokerDeduplicationEnabled: true } });
  const path = `producer/${topic}?producerName=p`;
  const lists = [1, 2].map((sequenceId) => binaryFrame([{ payload: Buffer.from(String(sequenceId)), sequenceId }]));
  const first = await TestClient.open(base, path);
  cluster.stall();
  first.send(lists[0]!);
  await first.settled();
  const unloaded = broker.topics.unload(parseTopicName('persistent://public/default/batches'));
  first.send(lists[1]!);
  t.match(await first.end(), { code: 1012, reason: /resend unconfirmed messages/ });
  t.same(first.frames, []);
  cluster.resume();
  await unloaded;
  const second = await TestClient.open(base, path);
  for (const list of lists) second.send(list);
  t.match([...(await answers(second)), ...(await answers(second))], [{ result: 'ok' }, { result: 'ok' }]);
  const consumer = await TestClient.open(base, `consumer/${topic}/s?subscriptionInitialPosition=Earliest`);
  t.same((await consumer.take(2)).map(textOf), ['1', '2']);
  await consumer.settled();
  t.same(consumer.frames, []);
});

t.test('batchReceipts → one result for consecutive messages of an entry; contexts and refusals keep their own', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, `producer/${topic}?batchReceipts=true`);
  const results = async (...messages: object[]): Promise<unknown[]> => {
    producer.send(messages.map((members) => ({ payload: '', ...members })));
    return (await answers(producer)).map((answer) => ('count' in answer ? answer.count : (answer.context ?? answer.result)));
  };
  t.same(await results({}, {}, {}, { key: 'a' }, { key: 'b' }, { key: 'b' }), [3, 'ok', 2]);
  t.same(await results({}, { payload: '*' }, {}), ['ok', 'send-error:7', 'ok']);
  t.same(await results({}, { context: 'mine' }), ['ok', 'mine']);
});
