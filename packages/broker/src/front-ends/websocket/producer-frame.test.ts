import * as fc from 'fast-check';
import t from 'tap';
import { PublishRequest } from '../shared/entry-codec.ts';
import { readProducerFrame, readProducerFrameStrictly } from './producer-frame.ts';

const nowMs = 1_795_972_000_000;

/** What a frame comes to: the message with its payload's bytes, or the refusal. */
function outcome(read: typeof readProducerFrame, frame: string | Buffer) {
  const request = new PublishRequest();
  const data = typeof frame === 'string' ? Buffer.from(frame) : frame;
  const refusal = read(data, nowMs, request);
  if (refusal !== undefined) return { code: refusal.code, context: refusal.context };
  return { payload: Buffer.from(request.payload).toString('hex'), context: request.context };
}

function parsed(frame: string): PublishRequest {
  const request = new PublishRequest();
  t.equal(readProducerFrame(Buffer.from(frame), nowMs, request), undefined, frame);
  return request;
}

/** [frame, context echoed]: recorded from a real Pulsar as `ok`. */
const taken: [string, string | undefined][] = [
  ['{"payload":"aGVsbG8=","context":"1"}', '1'],
  ['{"payload":"","context":"3"}', '3'],
  ['{"payload":"bm8gY29udGV4dA=="}', undefined],
  ['{"payload":"aGVsbG8","context":"no padding"}', 'no padding'],
  ['{"payload":"eA==","unknownField":1,"context":"c"}', 'c'],
  ['{"payload":"eA==","context":7}', '7'],
  ['{"payload":"eA==","context":null}', undefined],
  ['{"payload":"eA==","properties":{"a":1,"b":true},"context":"c"}', 'c'],
  ['{"payload":"eA==","properties":null,"context":"c"}', 'c'],
  ['{"payload":"eA==","key":"","context":"c"}', 'c'],
  ['{"payload":"eA==","key":null,"context":"c"}', 'c'],
  ['{"payload":"eA==","key":7,"context":"c"}', 'c'],
  ['{"payload":"eA==","replicationClusters":["none"],"context":"c"}', 'c'],
  ['{"payload":"eA==","replicationClusters":[],"context":"c"}', 'c'],
  ['{"payload":"eA==","compressionType":"LZ4","context":"c"}', 'c'],
  ['{"payload":"eA==","eventTime":null,"context":"c"}', 'c'],
  ['{"payload":"eA==","context":"dup","context":"dup2"}', 'dup2'],
  ['{"payload":"eA==","context":"two"} {"payload":"eA=="}', 'two'],
  ['{"payload":"eA=="} trailing', undefined],
  ['{"payload":"eA==","deliverAt":-5,"context":"c"}', 'c'],
  ['{"payload":"eA==","deliverAt":null,"context":"c"}', 'c'],
  ['{"payload":"eA==","deliverAt":1900000000000,"context":"c"}', 'c'],
  ['{"payload":"eA==","deliverAfterMs":60000,"context":"c"}', 'c'],
  ['{"payload":"eA==","deliverAt":1.5,"context":"c"}', 'c'],
  ['{"payload":"eA==","deliverAt":"1700000000000","context":"c"}', 'c'],
  ['{"payload":"eA==","deliverAfterMs":9223372036854775807,"context":"c"}', 'c'],
  ['{"payload":"eA==","sequenceId":5,"disableReplication":true,"schemaVersion":1,"context":"c"}', 'c'],
  ['{"payload":"eA==","eventTime":"1969-07-20T20:17:40Z","context":"c"}', 'c'],
  ['{"payload":"eA==","context":"ü\\u00fc\\""}', 'üü"'],
];

/** [frame, code, context echoed]: recorded as refused, or refused by Daybook where Pulsar closed the socket. */
const refused: [string, number, string | undefined][] = [
  ['not json', 3, undefined],
  ['[]', 3, undefined],
  ['"x"', 3, undefined],
  ['1', 3, undefined],
  ['true', 3, undefined],
  ['null', 3, undefined],
  ['', 3, undefined],
  [' ', 3, undefined],
  ['{bad', 3, undefined],
  ['{"payload":"eA==","context":{"a":1}}', 3, undefined],
  ['{"payload":"eA==","context":"c","properties":[]}', 3, undefined],
  ['{"payload":"eA==","properties":{"a":[],"context":"no"}}', 3, undefined],
  ['{"payload":"eA==","properties":[],"context":"c"}', 3, 'c'],
  ['{"payload":"eA==","properties":{"a":{"x":1}},"context":"c"}', 3, 'c'],
  ['{"payload":"eA==","properties":{"a":["x"]},"context":"c"}', 3, 'c'],
  ['{"payload":"eA==","deliverAt":"soon","context":"c"}', 3, 'c'],
  ['{"payload":"eA==","sequenceId":"x","context":"c"}', 3, 'c'],
  ['{"payload":"eA==","replicationClusters":"standalone","context":"c"}', 3, 'c'],
  ['{"payload":"a\tb","context":"c"}', 3, 'c'],
  ['{}', 7, undefined],
  ['{"payload":null,"context":"c"}', 7, 'c'],
  ['{"payload":5,"context":"c"}', 7, 'c'],
  ['{"payload":"***","context":"c"}', 7, 'c'],
  ['{"payload":"_-8=","context":"url-safe"}', 7, 'url-safe'],
  ['{"payload":"-_-_","context":"c"}', 7, 'c'],
  ['{"payload":"aGVs\\nbG8=","context":"line break"}', 7, 'line break'],
  ['{"payload":"YQ==\\n","context":"c"}', 7, 'c'],
  ['{"payload":" eA==","context":"c"}', 7, 'c'],
  ['{"payload":"Y","context":"c"}', 7, 'c'],
  ['{"payload":"YQ=","context":"c"}', 7, 'c'],
  ['{"payload":"Y=Q=","context":"c"}', 7, 'c'],
  ['{"payload":"=","context":"c"}', 7, 'c'],
  ['{"payload":"====","context":"c"}', 7, 'c'],
  ['{"payload":"eA==","eventTime":"yesterday","context":"c"}', 7, 'c'],
  ['{"payload":"eA==","eventTime":1704164645678,"context":"c"}', 7, 'c'],
  ['{"payload":"eA==","eventTime":"","context":"c"}', 7, 'c'],
  ['{"payload":"eA==","eventTime":"2024-01-02T03:04:05","context":"no zone"}', 7, 'no zone'],
  ['{"payload":"eA==","properties":{"a":1,"b":true,"c":null},"context":"c"}', 7, 'c'],
  // Not yet supported, and never ignored.
];

t.test('producer frame: what a real Pulsar takes → taken, with its context', async (t) => {
  for (const [frame, context] of taken) {
    const result = outcome(readProducerFrame, frame);
    t.ok('payload' in result, frame);
    t.equal(result.context, context, frame);
  }
});

t.test('producer frame: what is wrong → its error code and context', async (t) => {
  for (const [frame, code, context] of refused) t.match(outcome(readProducerFrame, frame), { code, context }, frame);
});

t.test('producer frame: properties, key and times → kept as they were spelt', async (t) => {
  const request = parsed(
    '{"payload":"aGVsbG8=","properties":{"a":"1","n":1e3,"big":12345678901234567890,"b":true},"context":"2","key":5.50,"replicationClusters":["standalone"],"eventTime":"2024-01-02T03:04:05.6789+02:00"}',
  );
  t.strictSame({ ...request.properties }, { a: '1', n: '1e3', big: '12345678901234567890', b: 'true' });
  t.equal(request.key, '5.50');
  t.strictSame(request.replicateTo, ['standalone']);
  t.equal(request.eventTimeMs, 1_704_157_445_678);
});

t.test('producer frame: a JSON bomb → refused, not a stack overflow', async (t) => {
  t.match(outcome(readProducerFrame, `{"payload":"eA==","x":${'['.repeat(200_000)}`), { code: 3 });
  t.match(outcome(readProducerFrame, '{"a":'.repeat(100_000)), { code: 3 });
});

t.test('producer frame: any frame → the byte scan and the strict parser agree', async (t) => {
  const base64ish = fc.string({ unit: fc.constantFrom('A', 'b', '0', '+', '/', '=', '-', '_', ' ', '\\n', 'é', '"', '\\') });
  const payload = fc.oneof(
    fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes).toString('base64')),
    base64ish,
  );
  const context = fc.oneof(fc.string(), fc.string({ unit: 'binary' }), fc.constantFrom('\\u0041', '\\', '\u0001'));
  const frame = fc
    .tuple(payload, context, fc.constantFrom('', ' ', ',"key":"k"', '}', ',"payload":"eA=="'))
    .map(([body, name, more]) => `{"payload":"${body}","context":"${name}"${more}}`);
  const anything = fc.oneof(
    frame,
    payload.map((body) => `{"payload":"${body}"}`),
    fc.json(),
    fc.string(),
  );
  await fc.assert(
    fc.property(anything, (text) => {
      t.strictSame(outcome(readProducerFrame, text), outcome(readProducerFrameStrictly, text));
    }),
    { numRuns: 3000 },
  );
});

t.test('producer frame: any payload and context → come out as they went in', async (t) => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 3000 }), fc.string({ unit: 'binary' }), fc.boolean(), (bytes, context, isPadded) => {
      const base64 = Buffer.from(bytes).toString('base64');
      const frame = JSON.stringify({ payload: isPadded ? base64 : base64.replace(/=+$/, ''), context });
      const expected = Buffer.from(JSON.stringify(context)).toString('utf8');
      t.strictSame(outcome(readProducerFrame, frame), { payload: Buffer.from(bytes).toString('hex'), context: JSON.parse(expected) });
    }),
    { numRuns: 500 },
  );
});

t.test('producer frame: a large payload, key or property → taken in any spelling and place; too many values → refused', async (t) => {
  const payload = Buffer.alloc(1_200_000, 'Daybook');
  const base64 = payload.toString('base64');
  const taken = [
    `{"payload":"${base64}"}`,
    `{ "context" : "c", "payload" : "${base64}" , "key":"k"}`,
    `{"properties":{"payload":"small"},"payload":"${base64}","context":"c"}`,
    `{"payload":"eA==","payload":"${base64}"}`,
    `{"payload":"${base64.replaceAll('R', '\\u0052')}","key":"k"}`,
  ];
  for (const frame of taken)
    t.equal((outcome(readProducerFrame, frame) as { payload?: string }).payload, payload.toString('hex'), frame.slice(0, 60));
  const request = new PublishRequest();
  for (const value of [base64, `${base64}"quoted"`]) {
    t.equal(readProducerFrame(Buffer.from(JSON.stringify({ properties: { payload: value }, payload: 'eA==' })), 0, request), undefined);
    t.ok(request.properties?.payload === value && request.payload.length === 1);
  }
  t.equal(readProducerFrame(Buffer.from(`{"payload":"","key":"${base64}"}`), 0, request), undefined);
  t.ok(request.partitionKey === base64);
  const refused: [string, number][] = [
    [`{"x":{"payload":"${base64}"},"context":"c"}`, 7],
    [`{"payload":"","x":[${'1,'.repeat(1_000_000)}1],"context":"c"}`, 3],
    [`{"payload":"${base64}*","key":"k","context":"c"}`, 7],
    [`{"payload":"${base64.slice(0, -4)}_-__","key":"k","context":"c"}`, 7],
    [`{"payload":"${base64}","properties":[],"context":"c"}`, 3],
  ];
  for (const [frame, code] of refused) t.match(outcome(readProducerFrame, frame), { code, context: 'c' }, frame.slice(0, 60));
});

t.test('payloads that only resemble base64 or a placeholder → refused', async (t) => {
  const properties = { payload: 'A'.repeat(1_200_000) };
  for (const message of [{ payload: 'ŁłŃń' }, { properties, payload: '*' }, { properties, payload: '#' }])
    t.equal(outcome(readProducerFrame, JSON.stringify(message)).code, 7, message.payload);
});
