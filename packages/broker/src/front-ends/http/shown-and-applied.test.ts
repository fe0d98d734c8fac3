import t from 'tap';
import { Troubles } from '../../admin/diagnosis/testing/troubles.ts';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';

const live = 'persistent/shop/live';

async function shop(t) {
  const { base } = await frontEndUnderTest(t);
  const troubles = new Troubles(t, base);
  await troubles.createNamespace();
  return { base, troubles, call: troubles.call.bind(troubles) };
}

for (const partitions of [0, 2]) {
  t.test(`a dead-letter topic with ${partitions} partitions → its policies show that it inherits no expiry`, async (t) => {
    const { troubles, call } = await shop(t);
    const letters = `${live}/orders-billing-DLQ`;
    await call('POST', 'namespaces/shop/live/messageTTL', 3000);
    await call('POST', 'namespaces/shop/live/backlogQuota', { limitSize: 1e6, limitTime: -1, policy: 'consumer_backlog_eviction' });
    if (partitions > 0) await call('PUT', `${letters}/partitions`, partitions);
    await troubles.deadLetters('orders', 4);
    const explained = async (topic, policy) => (await call('GET', `${topic}/policies/explain`)).find(({ name }) => name === policy);

    await call('PUT', `${letters}/unload`);
    t.match(await explained(letters, 'messageTTL'), { namespace: 3000, isExempt: true });
    t.notOk((await explained(letters, 'messageTTL')).value);
    t.notOk(await call('GET', `${letters}/messageTTL?applied=true`));
    t.notMatch(JSON.stringify(await call('GET', `${letters}/backlogQuotaMap?applied=true`)), /eviction/);
    t.match(await explained(`${live}/orders`, 'messageTTL'), { value: 3000, from: 'namespace' });

    await call('POST', `${letters}/messageTTL`, 6000);
    t.match(await explained(letters, 'messageTTL'), { value: 6000, from: 'topic' });
    t.equal(await call('GET', `${letters}/messageTTL?applied=true`), 6000);
  });
}

t.test("a replay from another topic's message, older or newer → refused, and nothing is replayed", async (t) => {
  const { base, troubles, call } = await shop(t);
  const ledgerOf = async (topic) => {
    await troubles.backlog(topic, 's', 3);
    await call('POST', `${live}/${topic}/subscription/s/skip_all`);
    return (await call('GET', `${live}/${topic}/lastMessageId`)).ledgerId;
  };
  const older = await ledgerOf('older');
  const own = await ledgerOf('own');
  const newer = await ledgerOf('newer');
  const replay = (id) => rest(base, 'POST', `/admin/v2/${live}/own/subscription/s/replay?messageId=${id}`);
  const backlog = async () => (await call('GET', `${live}/own/stats`)).subscriptions.s.msgBacklog;
  await call('PUT', `${live}/own/unload`);
  for (const id of [`${older}:0`, `${older}:2`, `${newer}:0`, `${newer}:2`]) t.equal((await replay(id)).json?.code, 'TOPIC_FOREIGN_MESSAGE_ID', id);
  t.equal(await backlog(), 0);
  t.equal((await replay(`${own}:1`)).status, 204);
  t.equal(await backlog(), 2);

  await call('DELETE', `${live}/own/truncate`);
  await troubles.publish('own', 1);
  t.equal((await replay(`${own}:1`)).status, 200, 'a message that has been deleted stands for the oldest one, with a gap');
  const gapOf = async (below, body) => {
    const { status, headers } = await rest(base, 'POST', `/admin/v2/${live}/own/subscription/s/resetcursor${below}`, body && JSON.stringify(body));
    return [status, headers.get('daybook-gap')];
  };
  t.same(await gapOf('/1'), [204, 'true']);
  t.same(await gapOf('', { ledgerId: own, entryId: 1 }), [204, 'true']);
  t.same(await gapOf(`/${Date.now() + 1000}`), [204, null]);
  t.same(await gapOf('', 'earliest'), [204, null]);
});
