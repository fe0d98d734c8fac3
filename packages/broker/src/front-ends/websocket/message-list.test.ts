import t from 'tap';
import { PublishRequest } from '../shared/entry-codec.ts';
import { binaryFrame, type ClientMessage } from '../shared/testing/binary-frames.ts';
import { readBinaryList, readTextList } from './message-list.ts';

const nowMs = 1_795_972_000_000;
const base64 = (text: string) => Buffer.from(text).toString('base64');

/** What is published of a frame, or why it is refused. */
function outcome(list: ReturnType<typeof readTextList>): unknown {
  if ('code' in list) return { code: list.code };
  return list.map((message) => {
    if (!(message instanceof PublishRequest)) return { code: message.code, context: message.context };
    const { payload, partitionKey, eventTimeMs, deliverAtMs, properties = {}, context, ownSequenceId } = message;
    return {
      payload: Buffer.from(payload).toString(),
      partitionKey,
      eventTimeMs,
      deliverAtMs,
      properties: { ...properties },
      context,
      ownSequenceId,
    };
  });
}

t.test('lists: the same messages as text and as binary frame → read the same, and a wrong one is refused alone', async (t) => {
  const fields: Record<string, unknown>[] = [
    {},
    { key: 'k' },
    { key: 'k'.repeat(300), context: 'c', sequenceId: 7 },
    { properties: { a: 'b', __proto__: 'x' }, eventTime: '2026-01-31T12:00:00.5Z', deliverAfterMs: 1000 },
    { eventTime: 'yesterday', context: 'wrong' },
    { key: ['k'] },
    { properties: { a: null } },
    { deliverAt: 1.5 },
    {},
  ];
  const messages = fields.map((rest, index): ClientMessage => ({ ...rest, payload: Buffer.from(`m${index}`) }));
  const text = JSON.stringify(fields.map((rest, index) => ({ payload: base64(`m${index}`), ...rest })));
  const asText = outcome(readTextList(Buffer.from(text), nowMs)) as { code?: number }[];
  t.strictSame(outcome(readBinaryList(binaryFrame(messages), nowMs)), asText);
  t.same(
    asText.map(({ code }) => code),
    [undefined, undefined, undefined, undefined, 7, 3, 7, undefined, undefined],
  );
  t.match(asText[3], { payload: 'm3', eventTimeMs: Date.UTC(2026, 0, 31, 12, 0, 0, 500), deliverAtMs: nowMs + 1000 });
});

t.test('lists: a frame that is no list of messages → refused as a whole, with what is wrong', async (t) => {
  for (const frame of ['[]', '[1]', '[{"payload":""},[]]', '[{"payload":""}', '['])
    t.same(outcome(readTextList(Buffer.from(frame), nowMs)), { code: 3 }, frame);
  const list = (json: string, payloads = '') => {
    const size = Buffer.alloc(4);
    size.writeUInt32BE(Buffer.byteLength(json));
    return Buffer.concat([size, Buffer.from(json), Buffer.from(payloads)]);
  };
  t.equal((readBinaryList(list('[{"size":1},{"size":2}]', 'abc'), nowMs) as unknown[]).length, 2);
  const text = ',[{\\"'.repeat(1000);
  t.equal(
    (readBinaryList(list(`[${`{"size":0,"x":"${text}"},`.repeat(100)}{"size":0}]`), nowMs) as unknown[]).length,
    101,
    'texts count as one value',
  );
  const wrong: [Buffer, RegExp][] = [
    [Buffer.alloc(0), /must start with the size/],
    [Buffer.from('{"payload":"YQ=="}'), /must start with the size/],
    [list('[{"size":1},{"size":2}]', 'ab'), /add up to 3 bytes, but 2 were received/],
    [list('[{"size":1}]', 'ab'), /add up to 1 bytes, but 2 were received/],
    [list('[{"size":-1},{"size":1}]'), /requires the "size"/],
    [list('[{"size":"1"}]', 'a'), /requires the "size"/],
    [list('[null]'), /requires the "size"/],
    [list('[]'), /at least one/],
    [list('{"size":0}'), /at least one/],
    [list('[{]'), /not valid JSON/],
    [list(`[${'{"size":0},'.repeat(5_000)}{"size":0}]`), /limited to 5000 messages/],
    // Each would take a tenth of a second to read, or more.
    ...['[', '{},', '1,', '"",', '{"a":'].map((part): [Buffer, RegExp] => [
      list(`[{"size":0,"x":[${part.repeat(200_000)}`),
      /limited to 40000 values/,
    ]),
    [Buffer.concat([Buffer.from([0, 0, 0, 1]), Buffer.from([0xff])]), /UTF-8/],
  ];
  for (const [frame, text] of wrong) t.match(readBinaryList(frame, nowMs), { code: 3, text });
});

t.test('lists: 64-bit numbers in a binary frame → keep all digits', async (t) => {
  const read = (...members) => {
    const frame = Buffer.from(`size[${members.map((text) => `{"size":0,${text}}`)}]`);
    frame.writeUInt32BE(frame.length - 4);
    return readBinaryList(frame, nowMs);
  };
  const id = 1_800_000_000_000_000_001n;
  const [small, large, keyed, described] = read('"sequenceId":1', `"sequenceId":${id}`, `"key":${id}`, `"properties":{"id":${id}}`);
  t.strictSame([small.ownSequenceId, large.ownSequenceId, keyed.partitionKey, described.properties.id], [1n, id, `${id}`, `${id}`]);
  t.equal(read(`"sequenceId":${id},"deep":${'['.repeat(5000)}${']'.repeat(5000)}`).code, 3);
});
