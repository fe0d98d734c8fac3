import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../../shared/testing/front-end-under-test.ts';

const topic = 'persistent/public/default/inbox';

t.test('an inbox in frames: marks, responses, and bad commands that cost only themselves', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const { json } = await rest(base, 'POST', `/topics/${topic}`, JSON.stringify({ messages: [{ payload: 'a' }, { payload: 'b' }] }));
  const inbox = await TestClient.open(base, `inbox/${topic}`);
  t.teardown(() => inbox.socket.terminate());
  const ask = async (command) => {
    inbox.send(command);
    for (;;) {
      const [frame] = await inbox.take(1);
      if ('result' in frame) return frame;
    }
  };
  t.match(await inbox.take(1), [{ marks: { from: '', to: /^@\d+:2:-1:0$/, unread: { length: 2 }, isChanged: true } }]);
  const [{ messageId }] = json.messagePublishResults;
  t.same(await ask({ type: 'markRead', messageId, context: 'c' }), { result: 'ok', unread: 1, context: 'c' });
  for (const command of [
    '[',
    { type: 'seek' },
    { type: 'markRead' },
    { type: 'markRead', messageId: '@1:1:-1:0' },
    { type: 'unread', x: 'x'.repeat(5000) },
  ])
    t.match(await ask(command), { result: 'error', status: 400 });
  for (const unknown of ['999:0', messageId.replace(/:\d+:/, ':7:')]) t.match(await ask({ type: 'markRead', messageId: unknown }), { unread: 1 });
  t.match(await ask({ type: 'markAllRead' }), { unread: 0 });
  t.same((await rest(base, 'GET', `/admin/v2/${topic}/subscriptions`)).json, ['inbox']);
  await t.rejects(TestClient.open(base, `inbox/non-${topic}`), { status: 400 });
});

t.test('with changes=true, a mark sends one id however many are unread', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const messages = Array.from({ length: 1001 }, () => ({ payload: 'a' }));
  await rest(base, 'POST', `/topics/${topic}`, JSON.stringify({ messages: messages.slice(1) }));
  await rest(base, 'POST', `/topics/${topic}`, JSON.stringify({ messages: messages.slice(0, 1) }));
  const inbox = await TestClient.open(base, `inbox/${topic}?changes=true`);
  t.teardown(() => inbox.socket.terminate());
  const [{ marks }] = await inbox.take(1);
  t.match(marks, { unread: { length: 1000 }, count: 1000 });
  for (const [index, added, count] of [
    [0, 1, 1000],
    [1, 0, 999],
  ] as const) {
    inbox.send({ type: 'markRead', messageId: marks.unread[index] });
    const changes: { unread: string[]; removed: string[] }[] = [];
    let [frame] = await inbox.take(1);
    for (; 'change' in frame; [frame] = await inbox.take(1)) changes.push(frame.change);
    t.same(frame, { result: 'ok', unread: count });
    t.same([changes.flatMap(({ unread }) => unread).length, changes.flatMap(({ removed }) => removed)], [added, [marks.unread[index]]]);
  }
});
