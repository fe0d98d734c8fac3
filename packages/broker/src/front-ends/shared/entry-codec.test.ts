import { decodeMessage, MessageEncoder } from '@daybook/proto';
import t from 'tap';
import { readProducerFrame } from '../websocket/producer-frame.ts';
import { PublishRequest } from './entry-codec.ts';

const nowMs = 1_795_972_037_041;

function entryOf(frame: string, sequenceId = 0n): Buffer {
  const request = new PublishRequest();
  t.equal(readProducerFrame(Buffer.from(frame), nowMs, request), undefined);
  request.sequenceId = sequenceId;
  request.publishTimeMs = nowMs;
  return new MessageEncoder('producer-ws-plain').encode(request);
}

t.test('entry: a plain message → the very bytes that a real Pulsar stored', async (t) => {
  t.equal(
    entryOf('{"payload":"aGVsbG8=","context":"1"}').toString('hex'),
    '0e0186701cce0000001e0a1170726f64756365722d77732d706c61696e100018b1f399c2a234480568656c6c6f',
  );
});

t.test('entry: every field of a frame → read back for delivery', async (t) => {
  const entry = entryOf(
    '{"payload":"aGVsbG8=","key":"ключ","properties":{"__proto__":"x","10":"y","a":"ü"},"eventTime":"2024-01-02T03:04:05.678Z","deliverAt":5,"replicationClusters":["c"]}',
  );
  const message = decodeMessage(entry);
  t.match(message.metadata, { publishTimeMs: nowMs, eventTimeMs: Date.UTC(2024, 0, 2, 3, 4, 5, 678), partitionKey: 'ключ', replicateTo: ['c'] });
  t.strictSame(Object.fromEntries(message.metadata.properties.map(({ key, value }) => [`=${key}`, value])), {
    '=__proto__': 'x',
    '=10': 'y',
    '=a': 'ü',
  });
  t.equal(message.payload.toString(), 'hello');
});

t.test('entry: times before 1970, the epoch itself → as they were', async (t) => {
  for (const [text, ms] of [
    ['1969-07-20T20:17:40Z', Date.UTC(1969, 6, 20, 20, 17, 40)],
    ['1969-12-31T23:59:59.999Z', -1],
    ['1970-01-01T00:00:00Z', 0],
  ] as const) {
    const frame = `{"payload":"eA==","eventTime":"${text}","key":"k","properties":{"a":"${'x'.repeat(300)}"},"replicationClusters":["c"]}`;
    const entry = entryOf(frame, 2n ** 63n);
    const message = decodeMessage(entry);
    t.same([message.metadata.eventTimeMs ?? 0, message.metadata.partitionKey], [ms, 'k'], text);
  }
});
