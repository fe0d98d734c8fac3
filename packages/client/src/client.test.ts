import t from 'tap';
import type { ClientOptions, SendOptions } from './base/types.ts';
import { Client } from './client.ts';
import type { Producer } from './producing/producer.ts';

t.test('client: what cannot be right → refused at once, with what to write instead', async (t) => {
  for (const given of ['localhost:8080', '', { url: 'ws://x' }, {}, undefined, [], ['http://x', 'y']]) {
    t.throws(() => new Client(given as string), { code: 'BAD_ARGUMENT', message: /http:\/\/HOST:PORT/ }, JSON.stringify(given));
  }
  const client = new Client('http://127.0.0.1:1');
  t.throws(() => (client.consumer as (topic: string) => unknown)('orders'), { code: 'BAD_ARGUMENT', message: /my-subscription/ });
  t.throws(() => client.reader('a/b'), { code: 'BAD_ARGUMENT', message: /TENANT\/NAMESPACE\/TOPIC/ });
  const producer = client.producer('orders');
  const properties = { o: { a: 1 } } as unknown as Record<string, string>;
  await t.rejects(producer.send('x', { properties }), { code: 'BAD_ARGUMENT', message: /property o must be a string/ });
  await t.rejects(producer.send(7 as unknown as string), { code: 'BAD_ARGUMENT', message: /a string, bytes or an object/ });
  await t.rejects(producer.send('x', { sequenceId: -1 }), { code: 'BAD_ARGUMENT', message: /sequence id/ });
  await client.close();
});

t.test('client in a program without types: options and values that would be as if they were not there → refused', async (t) => {
  const client = new Client('http://127.0.0.1:1') as unknown as Record<
    'producer' | 'consumer' | 'reader' | 'tableView',
    (...given: unknown[]) => Producer
  >;
  const table: [call: () => unknown, message: RegExp][] = [
    [() => new Client({ url: 'http://x', tokne: 'x' } as ClientOptions), /client has no option "tokne"; valid options: url, token/],
    [() => client.consumer('t', 's', { kind: 'Shared' }), /no option "kind"/],
    [() => client.consumer('t', 's', { type: 'shared' }), /type of consumer must be one of/],
    [() => client.consumer('t', 's', { start: 'Earliest' }), /start of consumer must be one of latest, earliest, not "Earliest"/],
    [() => client.consumer('t', 's', { prefetchCount: Number.NaN }), /a whole number of at least 0, not NaN/],
    [() => client.consumer('t', 's', { ackTimeoutMs: 10 }), /a whole number of at least 1000/],
    [() => client.consumer('t', 's', { deadLetters: {} }), /maxRetries of deadLetters must be a whole number of at least 1/],
    [() => client.consumer('t', 's', { deadLetters: true }), /of type object/],
    [() => client.consumer('t', 's', { schema: { type: 'record' } }), /recordSchema/],
    [() => client.consumer(undefined, 's'), /a topic is required/],
    [() => client.consumer([], 's'), /a topic is required/],
    [() => client.reader('t', { start: 'earliest' }), /no option "start"; valid options: schema, startAfter/],
    [() => client.reader('t', { startAfter: '' }), /startAfter/],
    [() => client.tableView('t', { startAfter: 'earliest' }), /no option/],
    [() => client.producer(undefined), /undefined is not a topic/],
    [() => client.producer('t', { name: '' }), /name of producer/],
  ];
  for (const [call, message] of table) t.throws(call, { code: 'BAD_ARGUMENT', message }, String(call));
  const producer = client.producer('t', { name: undefined });
  const circular = { self: {} };
  circular.self = circular;
  for (const payload of [Promise.resolve({ price: 3 }), new Map([['a', 1]]), new Blob(['x']), { a: 1n }, circular]) {
    await t.rejects(producer.send(payload), { code: 'BAD_ARGUMENT', message: /cannot be sent as JSON/ });
  }
  await t.rejects(producer.sendAll('one'), { code: 'BAD_ARGUMENT', message: /a list or a stream/ });
  const never = new Date('never');
  for (const options of [{ eventTime: never }, { deliverAt: never }, { deliverAt: 5 }, { deliverAfterMs: Number.NaN }]) {
    await t.rejects(producer.send('x', options as SendOptions), { code: 'BAD_ARGUMENT' });
  }
  await (client as unknown as Client).close({ timeoutMs: 1 });
});

t.test('client: nobody there → every call says where it tried, as soon as it has waited for a first connection', async (t) => {
  const client = new Client({ url: 'http://127.0.0.1:1', connectTimeoutMs: 50 });
  t.teardown(() => client.close());
  const unreachable = { code: 'UNREACHABLE', message: /^http:\/\/127\.0\.0\.1:1 cannot be reached.*is a broker running there\?/ };
  const producer = client.producer('orders');
  const consumer = client.consumer('orders', 's');
  await Promise.all([
    t.rejects(producer.send('x'), unreachable),
    t.rejects(producer.ready(), unreachable),
    t.rejects(consumer.receive(), unreachable),
    t.rejects(client.reader('orders').receive(), unreachable),
    t.rejects(client.admin.get('clusters'), { code: 'UNREACHABLE' }),
  ]);
  const signal = AbortSignal.abort(new Error('no longer wanted'));
  const calls: Promise<unknown>[] = [
    producer.send('x', { signal }),
    producer.ready({ signal }),
    consumer.receive({ signal }),
    client.admin.get('clusters', { signal }),
  ];
  for (const call of calls) {
    await t.rejects(call, { message: 'no longer wanted' });
  }
  await t.rejects(producer.send('x', { timeoutMs: 1 }), { code: 'TIMEOUT' });
});
