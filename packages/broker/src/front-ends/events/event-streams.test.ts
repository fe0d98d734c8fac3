import { DaybookError } from '@daybook/runtime';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { listen } from '../shared/testing/event-listener.ts';
import { fastClock, frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { EventReader } from './event-reader.ts';

const topics = 'persistent/public/default';

t.test('a quiet stream gets heartbeats, and a shutdown ends it', async (t) => {
  const { base, frontEnd } = await frontEndUnderTest(t, { clock: fastClock(100) });
  const stream = await listen(t, base, 't');
  await until(() => stream.raw.includes('\n:\n\n'));
  await frontEnd.close();
  t.match(await stream.all(), [{ event: 'closed', data: { reason: /shutting down/ } }]);
});

t.test('bad requests and foreign pages → refused with the cause', async (t) => {
  const { base } = await frontEndUnderTest(t, { allowedOrigins: ['https://app.example'] });
  await rest(base, 'PUT', `/admin/v2/${topics}/wide/partitions`, '129');
  const refusals: [string, Record<string, string>, number, RegExp][] = [
    ['t?filter=key%20%3D', {}, 400, /filter/i],
    ['t?startAfter=%21', {}, 400, /message id/],
    ['t', { 'last-event-id': 'A'.repeat(9000) }, 400, /8192/],
    ['wide', {}, 400, /128 partitions/],
    ['t', { origin: 'https://other.example' }, 403, /allowedOrigins/],
    ['t', { 'sec-fetch-mode': 'no-cors' }, 403, /EventSource/],
  ];
  for (const [path, headers, status, text] of refusals)
    t.match(await rest(base, 'GET', `/topics/${topics}/${path}`, undefined, { headers }), { status, text });
  const { response } = await listen(t, base, 't', { origin: 'https://app.example' });
  t.equal(response.headers['access-control-allow-origin'], 'https://app.example');
});

t.test('a new stream → its first id has data, which the npm package eventsource needs', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const stream = await listen(t, base, 't');
  await stream.started();
  t.match(stream.raw, /event: position\nid: .+\ndata: {}\n\n/);
});

t.test('a message for many streams → encoded once', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const streams = await Promise.all(Array.from({ length: 5 }, () => listen(t, base, 't')));
  await Promise.all(streams.map((stream) => stream.started()));
  const encodings = t.capture(EventReader.prototype, 'encode', EventReader.prototype.encode);
  await rest(base, 'POST', `/topics/${topics}/t`, JSON.stringify({ messages: [{ payload: 'hello' }] }));
  for (const stream of streams) t.match(await stream.take(1), [{ data: { text: 'hello' } }]);
  t.equal(encodings().length, 1);
});

t.test('the permissions cannot be read → an EventSource is told to retry', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  broker.gate.check = () => Promise.reject(new DaybookError('METADATA_UNAVAILABLE', 'later', 'it is away'));
  const source = await listen(t, base, 't', { accept: 'text/event-stream' });
  t.match([source.status, await source.all()], [200, [{ event: 'closed' }]]);
});

t.test('the topic has no owner for now → an EventSource is told to retry, and others get 503', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  broker.owner = () => Promise.reject(new DaybookError('TOPIC_UNAVAILABLE', 'never', 'it is moving'));
  const [source, other] = await Promise.all([listen(t, base, 't', { accept: 'text/event-stream' }), listen(t, base, 't')]);
  t.match([await source.all(), source.raw, source.status, other.status], [[{ event: 'closed' }], /^retry: /, 200, 503]);
});
