// Level: integration

import { Agent } from 'node:http';
import * as fc from 'fast-check';
import t, { type Test } from 'tap';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import type { RouteSink } from './route.ts';
import { addRoutes } from './routes/add-routes.ts';
import type { RouteContext } from './routes/base/route-context.ts';

interface Route {
  method: string;
  parts: readonly string[];
}

/** The calls are made from the routes themselves: a new one is tried here without anybody thinking of it. */
class RouteList implements RouteSink {
  readonly routes: Route[] = [];

  add(method: string, path: string): this {
    this.routes.push({ method, parts: path.split('/').slice(1) });
    return this;
  }
}

const list = new RouteList();
const anything: unknown = new Proxy({}, { get: () => anything });
addRoutes(list, anything as RouteContext, undefined);
/** These make things and remove them; most others are policies, of which one is like the next. */
const named = list.routes.filter(({ parts }) => parts.at(-1)?.startsWith(':'));

/** Few, so that calls meet what others have made. */
const usualNames: Readonly<Record<string, readonly string[]>> = {
  tenant: ['public', 'public', 't1'],
  namespace: ['default', 'default', 'n1'],
  topic: ['a', 'b', 'c'],
  subscription: ['s1', 's2'],
  cluster: ['standalone', 'c1'],
  domain: ['persistent'],
  what: ['1', '3:0'],
  time: ['0'],
  seconds: ['5'],
  policy: ['retention', 'messageTTL'],
};
const namesFor = (part: string): readonly string[] => usualNames[part.slice(1)] ?? ['x'];
const isName = (part: string): boolean => part === '*' || part.startsWith(':');

/** As they stand in a path. */
const oddNames = [
  ...['%', '%zz', '%00', '%ff', '%2e', '%2e%2e', '%2F', '%20', '%0a', '%7f', '%c2%85', '%ed%a0%80', '%EF%BF%BF', '%252F', '*', '+', ':', '0', '-1'],
  ...['9007199254740993', '__proto__', 'constructor', 'x-partition-0', 'x-partition--1', '__change_events', 'readonly', '127.0.0.1:3181'],
  ...[
    '%F0%9F%98%80',
    'a'.repeat(1024),
    'a'.repeat(5000),
    ':'.repeat(1024),
    ':'.repeat(6000),
    '%F0%9F%98%80'.repeat(256),
    '%F0%9F%98%80'.repeat(1000),
  ],
];

const usualBodies = ['{"allowedClusters":["standalone"]}', '{"serviceUrl":"http://x"}', '{"ledgerId":3,"entryId":0}', '{"rack":"/r"}', '{"a":"b"}'];
const values = fc.oneof(
  fc.constantFrom(
    '9007199254740993',
    '-9223372036854775808',
    '9'.repeat(300),
    '1e400',
    '-0',
    '1.5',
    '-1',
    '4',
    'null',
    'true',
    '"x"',
    '""',
    '[]',
    '{}',
  ),
  fc.constantFrom('[null]', '[["a"]]', '{"a":{}}', '{"__proto__":{"x":1}}', '"\\ud800"', '"\\u0000"', '[['.repeat(30) + ']]'.repeat(30)),
  fc.json({ maxDepth: 2 }),
);
const members = fc.constantFrom(
  ...['allowedClusters', 'adminRoles', 'serviceUrl', 'brokerServiceUrl', 'bundles', 'replication_clusters', 'properties', 'retention_policies'],
  ...['deduplicationEnabled', 'ledgerId', 'entryId', 'excluded', 'rack', 'hostname', '__proto__', 'a'],
);
const bodies = fc.oneof(
  fc.constantFrom(undefined, '"earliest"', ...usualBodies),
  fc.tuple(fc.constantFrom(...usualBodies), members, values).map(([body, name, value]) => `${body.slice(0, -1)},"${name}":${value}}`),
  values,
  fc.constantFrom('', ' ', '{', '{"a":1,}', '\ufeff{}', '['.repeat(5000), '{"a":'.repeat(3000), `{"a":"${'x'.repeat(300_000)}"}`),
);
const queries = fc.constantFrom(
  ...['', '', '', '?', '?force=true', '?force=x', '?mode=ALL', '?bundle=0x00000000_0x40000000', '?key=a', '?key=__proto__', '?key=%zz', '?=&&&='],
  ...['?group=g', '?group=__proto__', '?replicated=true', '?excludePublishers=true&excludeConsumers=true', '?checkAllowAutoCreation=true'],
);
const methods = fc.constantFrom('GET', 'PUT', 'POST', 'DELETE', 'PATCH', 'HEAD', 'OPTIONS');

const calls = fc.oneof(fc.constantFrom(...named), fc.constantFrom(...list.routes)).chain(({ method, parts }) =>
  fc.record({
    method: method === '*' ? methods : fc.oneof({ weight: 9, arbitrary: fc.constant(method) }, { weight: 1, arbitrary: methods }),
    path: fc
      .tuple(...parts.map((part) => (isName(part) ? fc.constantFrom(...namesFor(part)) : fc.constant(part))))
      .map((names) => `/${names.join('/')}`),
    query: queries,
    body: bodies,
  }),
);

/** Lends a way to call a broker, which throws when the answer is a fault of the server. Afterwards nothing may be in the broker's log, and it must work. */
async function withBroker(t: Test, use: (call: (method: string, path: string, body?: string) => Promise<void>) => Promise<void>): Promise<void> {
  const { base, errors } = await frontEndUnderTest(t);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(() => agent.destroy());
  await use(async (method, path, body) => {
    const { status, text } = await rest(base, method, path, /GET|HEAD|OPTIONS/.test(method) ? undefined : body, { agent, cutsEvents: true });
    if (status >= 500) throw new Error(`${method} ${path.slice(0, 300)} ${body?.slice(0, 300)} → ${status} ${text}`);
  });
  t.equal((await rest(base, 'GET', '/admin/v2/brokers/health')).text, 'ok');
  t.same(errors, []);
}

t.test('REST: any name wherever one may stand → never a fault of the server', (t) =>
  withBroker(t, async (call) => {
    for (const name of oddNames) {
      for (const { method, parts } of named) {
        const path = parts.map((part, index) => (index === parts.length - 1 ? name : isName(part) ? namesFor(part)[0] : part));
        await call(method, `/${path.join('/')}`, usualBodies[parts.includes('clusters') ? 1 : 0]);
      }
    }
  }),
);

t.test('REST: any method, query and body on any path → never a fault of the server', (t) =>
  withBroker(t, (call) =>
    fc.assert(
      fc.property(calls, async ({ method, path, query, body }) => {
        // An earlier call may have begun an import, during which an event stream gets 503 so that its client comes back.
        if (method === 'GET' && path.startsWith('/topics/')) await call('DELETE', `${path.replace('/topics/', '/admin/v2/backup/')}/load`);
        await call(method, path + query, body);
      }),
      { seed: 1, numRuns: 1500 },
    ),
  ),
);
