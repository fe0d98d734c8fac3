import { parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../../front-ends/shared/testing/tokens.ts';
import { FailedAttempts } from './failed-attempts.ts';

const topics = '/admin/v2/persistent/public/default';

t.test('too many bad tokens from an address → 429 whatever it shows, over REST and WebSocket; other brokers and other addresses go on', async (t) => {
  const near = await frontEndUnderTest(t, { config: withTokens });
  const config = { ...withTokens, maxFailedAuthenticationsPerIpPerMinute: 3 };
  const far = await frontEndUnderTest(t, { config, cluster: near.cluster });
  await far.broker.topics.create(parseTopicName('t'), new Map());
  const good = await as('root');
  const statusWith = async (headers: Record<string, string>) => (await rest(far.base, 'GET', topics, undefined, { headers })).status;
  for (const status of [401, 401, 401, 429]) t.equal(await statusWith({ authorization: 'Bearer guess' }), status);
  const refused = await rest(far.base, 'GET', topics, undefined, { headers: good });
  t.match(refused, { status: 429, json: { reason: /too many attempts/ } });
  t.equal(refused.headers.get('retry-after'), '60');
  await t.rejects(TestClient.open(far.base, 'producer/persistent/public/default/t', good), { message: /429.*too many attempts/ });
  t.equal(await statusWith({}), 401, 'who shows nothing tries nothing');
  t.match(await rest(near.base, 'GET', `${topics}/t/stats`, undefined, { headers: good }), { status: 200 });
  t.match(await rest(far.base, 'GET', topics, undefined, { headers: good, localAddress: '127.0.0.2' }), { status: 200 });
});

t.test('bad new tokens on an open WebSocket → count for the address of their client, also behind another broker', async (t) => {
  const near = await frontEndUnderTest(t, { config: withTokens });
  const far = await frontEndUnderTest(t, { config: { ...withTokens, maxFailedAuthenticationsPerIpPerMinute: 3 }, cluster: near.cluster });
  await far.broker.topics.create(parseTopicName('t'), new Map());
  const headers = await as('root');
  const statusFrom = async (localAddress: string) => (await rest(far.base, 'GET', topics, undefined, { headers, localAddress })).status;
  for (const [base, localAddress] of [
    [far.base, '127.0.0.2'],
    [near.base, '127.0.0.3'],
  ] as const) {
    const client = await TestClient.open(base, 'producer/persistent/public/default/t', headers, localAddress);
    const renew = async (token: string) => {
      client.send({ type: 'authenticate', token });
      return (await client.take(1))[0];
    };
    for (let i = 0; i < 3; i++) {
      t.equal(await statusFrom(localAddress), 200);
      t.match(await renew('guess'), { authenticated: false, reason: /Failed/ });
    }
    t.match(await renew(await tokenOf('root')), { authenticated: false, reason: /too many attempts/ });
    t.equal(await statusFrom(localAddress), 429);
    client.send({ payload: 'eA==' });
    t.match(await client.take(1), [{ result: 'ok' }], 'its own token is as good as it was');
  }
  t.equal(await statusFrom('127.0.0.1'), 200, 'others, and the broker between them, are not concerned');
  const { publishers } = (await rest(far.base, 'GET', `${topics}/t/stats`, undefined, { headers })).json as { publishers: { address: string }[] };
  t.same(publishers.map(({ address }) => address.split(':')[0]).sort(), ['/127.0.0.2', '/127.0.0.3']);
});

t.test('failed attempts: a minute later they are forgotten, and so are the oldest of more than 10,000 addresses', async (t) => {
  let nowMs = 0;
  const attempts = new FailedAttempts(Object.assign(new RealClock(), { monoMs: () => nowMs }), 1);
  attempts.add('a');
  t.ok(attempts.areTooMany('a'));
  nowMs = 60_000;
  t.notOk(attempts.areTooMany('a'));
  for (let i = 0; i <= 10_000; i++) attempts.add(`${i}`);
  t.notOk(attempts.areTooMany('0'));
  t.ok(attempts.areTooMany('1') && attempts.areTooMany('10000'));
});
