import { parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { WebSocket } from 'ws';
import { frontEndUnderTest, rest, TestClient, type UnderTest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../../front-ends/shared/testing/tokens.ts';

const topics = '/admin/v2/persistent/public/default';
const producer = 'producer/persistent/public/default/t';

const statusOf = (opening: Promise<TestClient>) =>
  opening.then(
    ({ socket }) => {
      socket.close();
      return 101;
    },
    ({ status }: { status: number }) => status,
  );

t.test('who are you: a token in any of its places → let in; none, or a bad one → 401 with the reason', async (t) => {
  const { base, errors } = await frontEndUnderTest(t, { config: withTokens });
  const token = await tokenOf('root');
  const bad = `${token.slice(0, -6)}AAAAAA`;
  const expired = await tokenOf('root', { exp: 1 });
  const table: [headers: Record<string, string>, query: string, isKnown: boolean][] = [
    [{ authorization: `Bearer ${token}` }, '', true],
    [{ authorization: `bearer  ${token}` }, '', true],
    [{}, `?token=${token}`, true],
    [{}, `?token=Bearer%20${token}`, true],
    [{}, '', false],
    [{ authorization: '' }, '', false],
    [{ authorization: 'Basic cm9vdDpyb290' }, `?token=${token}`, false],
    [{ authorization: `Bearer ${bad}` }, '', false],
    [{ authorization: `Bearer ${expired}` }, '', false],
    [{}, `?token=${bad}`, false],
  ];
  for (const [headers, query, isKnown] of table) {
    const what = JSON.stringify([headers, query]);
    const answer = await rest(base, 'GET', `${topics}${query}`, undefined, { headers });
    t.equal(answer.status, isKnown ? 200 : 401, what);
    if (!isKnown) t.match(answer.json, { reason: /Authentication required|Failed to authenticate/ }, what);
    t.equal(await statusOf(TestClient.open(base, producer + query, headers)), isKnown ? 101 : 401, what);
  }
  t.equal((await rest(base, 'GET', '/healthz')).status, 200, 'probes need none');
  t.same(errors, []);
});

t.test('who are you: a web page → shows its token as a sub-protocol, and the answer does not repeat it', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: withTokens });
  const secret = `daybook.token.${await tokenOf('root')}`;
  const open = (protocols: string[]) => {
    const socket = new WebSocket(`ws://${base}/ws/v2/${producer}`, protocols);
    return new Promise<string>((resolve, reject) => {
      socket.once('open', () => {
        resolve(socket.protocol);
        socket.close();
      });
      socket.once('error', reject);
    });
  };
  t.equal(await open([secret, 'daybook']), 'daybook');
  await t.rejects(open(['daybook']), { message: /401/ });
});

t.test('who are you: a role for those who say nothing → they have its rights', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: { ...withTokens, anonymousUserRole: 'guest' } });
  t.equal((await rest(base, 'GET', '/admin/v2/clusters')).status, 200);
  t.match(await rest(base, 'GET', '/admin/v2/tenants'), { status: 401, json: { reason: /"guest"/ } });
  t.equal((await rest(base, 'GET', '/admin/v2/clusters', undefined, { headers: { authorization: 'Bearer x' } })).status, 401);
});

t.test('who are you: a token that is a mere text → an admin; anything else like it → nobody', async (t) => {
  const adminToken = 'a text of enough characters';
  const { base } = await frontEndUnderTest(t, { config: { ...withTokens, adminToken } });
  const status = async (token: string) =>
    (await rest(base, 'GET', '/admin/v2/tenants', undefined, { headers: { authorization: `Bearer ${token}` } })).status;
  t.equal(await status(adminToken), 200);
  for (const token of ['a', adminToken.slice(1), `${adminToken}x`]) t.equal(await status(token), 401);
  await t.rejects(frontEndUnderTest(t, { config: { ...withTokens, adminToken, superUserRoles: [] } }), { code: 'AUTH_CONFIG_NO_SUPERUSER' });
});

/** Two brokers of one cluster; topic `t` is the second one's. */
async function pair(t: Parameters<typeof frontEndUnderTest>[0]): Promise<{ near: UnderTest; far: UnderTest }> {
  const near = await frontEndUnderTest(t, { config: withTokens });
  const far = await frontEndUnderTest(t, { config: withTokens, cluster: near.cluster });
  await far.broker.topics.create(parseTopicName('t'), new Map());
  return { near, far };
}

t.test('a token ends → its open sockets end within a second, also those that go through another broker', async (t) => {
  const { near, far } = await pair(t);
  const clock = new RealClock();
  const exp = Math.ceil(clock.wallMs() / 1000) + 1;
  const headers = { authorization: `Bearer ${await tokenOf('root', { exp })}` };
  const sockets = [await TestClient.open(near.base, producer, headers), await TestClient.open(far.base, producer, headers)];
  for (const socket of sockets) t.match(await socket.end(), { code: 1008, reason: /expired/ });
  t.ok(clock.wallMs() >= exp * 1000, 'not before');
  t.equal(await statusOf(TestClient.open(near.base, producer, headers)), 401);
});

t.test(
  'a client shows a new token → its sockets go on without the old one, on whichever brokers; another role, or a bad token → refused, and they end with it',
  async (t) => {
    const { near, far } = await pair(t);
    const headers = { authorization: `Bearer ${await tokenOf('root', { jti: 'old' })}` };
    await near.broker.partitionedTopics.create(parseTopicName('wide'), 4, new Map(), { role: undefined, address: '' });
    const paths = [producer, 'producer/persistent/public/default/wide', 'consumer/persistent/public/default/wide/s'];
    const kept = await Promise.all(paths.map((path) => TestClient.open(near.base, path, headers)));
    const lost = await TestClient.open(far.base, producer, headers);
    const renew = async (socket: TestClient, frame: string) => {
      socket.socket.send(frame);
      return (await socket.take(1))[0];
    };
    const token = await tokenOf('root');
    // As clients in several languages write JSON.
    const frames = [
      `{"type":"authenticate","token":"${token}"}`,
      `{"token": "${token}", "type": "authenticate"}`,
      `{ "type": "authenticate", "token": "${token}" }`,
    ];
    for (const [index, socket] of kept.entries()) t.strictSame(await renew(socket, frames[index] as string), { authenticated: true });
    for (const [bad, reason] of [
      [await tokenOf('alice'), /for "alice".*"root"/],
      [await tokenOf('root', { exp: 1 }), /expired/],
      ['x', /authenticate/],
      [7, /requires a "token" string/],
    ] as const)
      t.match(await renew(lost, JSON.stringify({ type: 'authenticate', token: bad })), { authenticated: false, reason });
    await rest(near.base, 'PUT', '/admin/v2/tokens/revoked/old', undefined, { headers: await as('root') });
    t.match(await lost.end(), { code: 1008, reason: /revoked/ });
    const [single, wide] = kept as [TestClient, TestClient, TestClient];
    for (const socket of [single, wide]) {
      for (let i = 0; i < 8; i++) {
        socket.send({ payload: 'eA==' });
        t.match(await socket.take(1), [{ result: 'ok' }]);
      }
    }
    for (const socket of kept) t.equal(socket.closed, undefined);
  },
);

t.test('a token is revoked at one broker → it is good nowhere, and its open sockets end; others stay', async (t) => {
  const { near, far } = await pair(t);
  const headers = await as('root');
  const stolen = { authorization: `Bearer ${await tokenOf('root', { jti: 'stolen' })}` };
  const sockets = [await TestClient.open(near.base, producer, stolen), await TestClient.open(far.base, producer, stolen)];
  const other = await TestClient.open(far.base, producer, headers);
  t.equal((await rest(near.base, 'PUT', '/admin/v2/tokens/revoked/stolen?expires=99999999999', undefined, { headers })).status, 204);
  for (const socket of sockets) t.match(await socket.end(), { code: 1008, reason: /revoked/ });
  for (const { base } of [near, far])
    t.match(await rest(base, 'GET', topics, undefined, { headers: stolen }), { status: 401, json: { reason: /revoked/ } });
  t.strictSame((await rest(far.base, 'GET', '/admin/v2/tokens/revoked', undefined, { headers })).json, { stolen: 99_999_999_999 });
  await other.settled();
  t.equal(other.closed, undefined);
});

t.test('a call through another broker → the one that has the topic asks again who it is', async (t) => {
  const { near, far } = await pair(t);
  const stats = `${topics}/t/stats`;
  t.equal((await rest(near.base, 'GET', stats, undefined, { headers: await as('root') })).status, 200);
  for (const { base } of [near, far]) {
    // What brokers say to each other is no secret; it opens nothing.
    const forged = { 'x-daybook-forwarded': near.base };
    t.equal((await rest(base, 'GET', stats, undefined, { headers: forged })).status, 401);
    t.equal((await rest(base, 'GET', stats, undefined, { headers: { ...forged, ...(await as('alice')) } })).status, 401);
    t.equal(await statusOf(TestClient.open(base, producer, { ...forged, ...(await as('alice')) })), 403);
  }
  // Brokers have tokens of their own, which only they can make.
  const own = String(await near.broker.gate.brokerToken());
  t.equal((await rest(far.base, 'GET', stats, undefined, { headers: { authorization: `Bearer ${own}` } })).status, 200);
  const [head, payload] = own.split('.');
  const forged = [head, payload, (await tokenOf('root')).split('.')[2]].join('.');
  t.equal((await rest(far.base, 'GET', stats, undefined, { headers: { authorization: `Bearer ${forged}` } })).status, 401);
});
