import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { fastClock, frontEndUnderTest, rest, TestClient } from '../../shared/testing/front-end-under-test.ts';

const path = 'presence/persistent/public/default/room';

t.test('a plain WebSocket with bad states → each gets an error, and the member stays', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const large = JSON.stringify('ü'.repeat(512));
  for (const query of ['state={', `state=${encodeURIComponent(large)}`, 'ageMs=-1', 'setAtMs=x'])
    await t.rejects(TestClient.open(base, `${path}?${query}`), { status: 400 });
  const socket = await TestClient.open(base, `${path}?state=1`);
  t.teardown(() => socket.socket.terminate());
  t.match(await socket.take(2), [{ user: /^anonymous-/ }, { count: 1, members: [{ state: 1 }] }]);
  for (const frame of ['null', '{}', '{"state":1},{', `{"state":${large}}`, `{"state":${'['.repeat(100_000)}`, Buffer.of(1), '{"state":2}'])
    socket.send(frame);
  const results = () => socket.frames.map((frame) => JSON.parse(frame)).flatMap(({ result, errorMsg }) => errorMsg ?? result ?? []);
  await until(() => results().length === 7);
  t.match(results(), [/"state"/, /"state"/, /"state"/, /1024/, /1024/, /"state"/, 'ok']);
});

t.test('a tab returns with the time of its state → that time counts, and not the age that the tab has measured', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const socket = await TestClient.open(base, `${path}?state=1&ageMs=0&setAtMs=5000`);
  t.teardown(() => socket.socket.terminate());
  t.match(await socket.take(1), [{ setAtMs: 5000 }]);
});

t.test('states come faster than allowed → they wait, and all are answered', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const socket = await TestClient.open(base, path);
  t.teardown(() => socket.socket.terminate());
  const startMs = performance.now();
  for (let state = 0; state < 24; state++) socket.send({ state });
  await until(() => socket.frames.filter((frame) => JSON.parse(frame).result === 'ok').length === 24);
  t.ok(performance.now() - startMs > 250);
});

t.test('a socket is closed, cut or silent → the closed one leaves at once, and the others by themselves', async (t) => {
  const { base } = await frontEndUnderTest(t, { clock: fastClock(40) });
  const open = () => TestClient.open(base, path);
  const closed = await open();
  const cut = await open();
  const silent = await open();
  t.teardown(() => silent.socket.terminate());
  const count = async () => ((await rest(base, 'GET', '/admin/v2/persistent/public/default/room/presence')).json as { count: number }).count;
  t.equal(await count(), 3);
  closed.socket.close();
  await closed.end();
  t.equal(await count(), 2);
  cut.socket.terminate();
  silent.socket.pause();
  await until(async () => (await count()) === 0);
});
