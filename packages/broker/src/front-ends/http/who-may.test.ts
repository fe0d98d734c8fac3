// Level: integration

import type { AddressInfo } from 'node:net';
import { type Logger, silentLogger } from '@daybook/runtime';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import t, { type Test } from 'tap';
import type { Rule } from '../../cluster/auth/rules.ts';
import { Access } from '../shared/access.ts';
import { Forwarder } from '../shared/forward.ts';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../shared/testing/tokens.ts';
import { textAnswer } from './answer.ts';
import type { RouteSink } from './route.ts';
import { addRoutes } from './routes/add-routes.ts';
import type { RouteContext } from './routes/base/route-context.ts';
import { createHttpServer } from './server.ts';

interface Route {
  readonly method: string;
  readonly path: string;
  readonly rule: Rule;
}

/** Who was granted what in `t/n`, of which `a` is a topic with the subscription `s`. */
const people = [
  'stranger',
  'known',
  'other-admin',
  'producer',
  'consumer',
  'topic-producer',
  'topic-consumer',
  's-consumer',
  'admin',
  'root',
] as const;
type Person = (typeof people)[number];

const topicUsers: readonly Person[] = ['producer', 'consumer', 'topic-producer', 'topic-consumer', 's-consumer'];

/** Besides admin and root. */
const who: Readonly<Record<Rule, readonly Person[]>> = {
  anybody: people,
  known: people.filter((person) => person !== 'stranger'),
  superuser: [],
  'metrics reader': [],
  'tenant admin': [],
  'topic admin': [],
  'namespace user': ['producer', 'consumer', 's-consumer'],
  'namespace consumer': ['consumer', 's-consumer'],
  'topic user': topicUsers,
  producer: ['producer', 'topic-producer'],
  consumer: ['consumer', 'topic-consumer', 's-consumer'],
};

const mayUse = (rule: Rule, person: Person) =>
  person === 'root' || (person === 'admin' && rule !== 'superuser' && rule !== 'metrics reader') || who[rule].includes(person);

/** A broker with everybody's grants; a subscription `private` is for one of them. */
async function withPeople(t: Test) {
  const under = await frontEndUnderTest(t, { config: withTokens });
  const root = { headers: await as('root') };
  const set = async (method: string, path: string, body?: unknown) => {
    const { status, text } = await rest(under.base, method, `/admin/v2/${path}`, body === undefined ? undefined : JSON.stringify(body), root);
    if (status !== 204) throw new Error(`${method} ${path} → ${status} ${text}`);
  };
  await set('PUT', 'tenants/t', { adminRoles: ['admin'], allowedClusters: ['standalone'] });
  await set('PUT', 'tenants/other', { adminRoles: ['other-admin'], allowedClusters: ['standalone'] });
  await set('PUT', 'namespaces/t/n', {});
  await set('POST', 'namespaces/t/n/permissions/producer', ['produce']);
  await set('POST', 'namespaces/t/n/permissions/consumer', ['consume']);
  await set('POST', 'namespaces/t/n/permissions/s-consumer', ['consume']);
  await set('POST', 'persistent/t/n/a/permissions/topic-producer', ['produce']);
  await set('POST', 'persistent/t/n/a/permissions/topic-consumer', ['consume']);
  await set('POST', 'namespaces/t/n/permissions/subscription/private', ['s-consumer']);
  const headers = new Map<Person, Record<string, string>>();
  for (const person of people) headers.set(person, person === 'stranger' ? {} : await as(person));
  return { ...under, headers, set };
}

const names: Readonly<Record<string, string>> = { ':tenant': 't', ':namespace': 'n', ':topic': 'a', ':subscription': 's', ':domain': 'persistent' };

t.test('every route × everybody → nobody gets in where they do not belong, nobody is kept out where they do', async (t) => {
  const under = await withPeople(t);
  const { broker, headers } = under;
  const all: Route[] = [];
  const clock = new RealClock();
  const app = createHttpServer({
    addRoutes: (routes) => {
      // The routes as they are, but for what they do.
      const doors: RouteSink = {
        add(method, path, rule) {
          all.push({ method, path, rule });
          routes.add(method, path, rule, { summary: '', response: {} }, () => textAnswer(200, 'in'));
          return doors;
        },
      };
      addRoutes(doors, { broker, clock, forwarder: new Forwarder(broker, clock) } as RouteContext, undefined);
    },
    connections: { opened: () => undefined, refusalOf: async () => undefined },
    clock,
    random: new RealRandom(),
    logger: silentLogger,
    bodyBytesMax: 1000,
    gate: broker.gate,
    access: new Access({ brokerId: 'x:1', allowedOrigins: [], allowedHosts: [], boundAddress: () => '127.0.0.1' }),
    upgrade: (_request, socket) => socket.destroy(),
  });
  t.teardown(() => app.close());
  await app.listen({ host: '127.0.0.1', port: 0 });
  const base = `127.0.0.1:${(app.server.address() as AddressInfo).port}`;
  t.match(await rest(base, 'GET', '/no/such/path'), { status: 401 }, 'strangers learn nothing about paths');
  t.ok(all.length > 80);
  const wrong: string[] = [];
  for (const { method, path, rule } of all) {
    const filled = path.replaceAll(/:\w+|\*/g, (part) => names[part] ?? 'x');
    for (const person of people) {
      const { status, json } = await rest(base, method === '*' ? 'PATCH' : method, filled, undefined, {
        isUndescribed: true,
        headers: headers.get(person) as Record<string, string>,
      });
      const isRefused = (status === 401 || status === 403) && typeof (json as { reason?: unknown }).reason === 'string';
      const isIn = status === 200;
      if (mayUse(rule, person) ? !isIn : !isRefused) wrong.push(`${method} ${path} (${rule}) as ${person} → ${status}`);
    }
  }
  t.same(wrong, []);
  // These check the tenant that their body names: see pulsar-options.test.ts.
  const checksItself = (path: string): boolean => path.endsWith('PermissionsOnTopics');
  const openToAll = all.filter(({ method, path, rule }) => method !== 'GET' && !checksItself(path) && (rule === 'anybody' || rule === 'known'));
  const other = await rest(under.base, 'GET', '/admin/v2/non-persistent/t/n/a/stats', undefined, { headers: under.headers.get('topic-consumer')! });
  t.equal(other.status, 401, 'of the same name, and another topic');
  t.same(openToAll, [], 'what changes something is for those who were allowed to');
  t.match(await rest(base, 'GET', '/no/such/path', undefined, { headers: headers.get('known') as Record<string, string> }), { status: 404 });
});

t.test('something is changed → the log says by whom, what, and from where; never with what they showed', async (t) => {
  const lines: { fields: Record<string, unknown>; text: string }[] = [];
  const logger: Logger = { ...silentLogger, info: (fields, text) => void lines.push({ fields, text }), child: () => logger };
  const { base } = await frontEndUnderTest(t, { config: withTokens, logger });
  const token = await tokenOf('root');
  const topic = '/admin/v2/persistent/public/default/a';
  t.equal((await rest(base, 'PUT', `${topic}?token=${token}`)).status, 204);
  t.equal((await rest(base, 'GET', `${topic}/stats`, undefined, { headers: await as('root') })).status, 200);
  t.equal((await rest(base, 'DELETE', topic)).status, 401);
  t.equal((await rest(base, 'DELETE', `${topic}?force=true`, undefined, { headers: await as('root') })).status, 204);
  const changes = lines.filter(({ text }) => text === 'changed over REST').map(({ fields }) => fields);
  t.match(changes, [
    { role: 'root', method: 'PUT', path: topic, address: /^\/127\.0\.0\.1:\d+$/ },
    { role: 'root', method: 'DELETE', path: topic, force: 'true' },
  ]);
  t.equal(changes.length, 2);
  t.notOk(JSON.stringify(lines).includes(token));
});

t.test('every kind of socket × everybody → the same rules', async (t) => {
  const { base, headers, set, errors } = await withPeople(t);
  await set('PUT', 'persistent/t/n/a');
  await set('PUT', 'persistent/t/n/parts/partitions', 2);
  await set('POST', 'persistent/t/n/parts/permissions/topic-consumer', ['consume']);
  const consumers: readonly Person[] = ['consumer', 'topic-consumer', 's-consumer', 'admin', 'root'];
  const table: [path: string, allowed: readonly Person[]][] = [
    ['producer/persistent/t/n/a', ['producer', 'topic-producer', 'admin', 'root']],
    ['reader/persistent/t/n/a', consumers],
    ['consumer/persistent/t/n/a/s?subscriptionType=Shared', consumers],
    ['reader/persistent/t/n/parts', consumers],
    ['reader/persistent/t/n/parts-partition-1', consumers],
    // Of the same name, and another topic.
    ['producer/non-persistent/t/n/a', ['producer', 'admin', 'root']],
    ['consumer/persistent/t/n/a/private?subscriptionType=Shared', ['s-consumer', 'admin', 'root']],
    ['consumer/persistent/t/n/a/s?subscriptionType=Shared&maxRedeliverCount=1', consumers],
    // The broker would publish there in their name.
    ['consumer/persistent/t/n/a/s?subscriptionType=Shared&maxRedeliverCount=1&deadLetterTopic=persistent://public/default/x', ['root']],
  ];
  const wrong: string[] = [];
  for (const [path, allowed] of table) {
    for (const person of people) {
      const status = await TestClient.open(base, path, headers.get(person)).then(
        ({ socket }) => {
          socket.close();
          return 101;
        },
        (error: { status: number }) => error.status,
      );
      const expected = allowed.includes(person) ? 101 : person === 'stranger' ? 401 : 403;
      if (status !== expected) wrong.push(`${path} as ${person} → ${status}, not ${expected}`);
    }
  }
  t.same(wrong, []);
  t.same(errors, []);
});
