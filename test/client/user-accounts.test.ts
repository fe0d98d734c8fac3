import { inSlices } from '@daybook/runtime/internal';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { securedBrokers, userToken } from './users.ts';

const { near, far, root, clientOf } = await securedBrokers(t);
const permissions = [
  { topic: 'room', actions: ['consume'] },
  { topic: 'inbox', actions: ['consume'], subscriptions: ['{role}'], filter: 'key = $role' },
];
const ann = clientOf(await userToken('ann', permissions));
const bob = clientOf(await userToken('bob', permissions));

/** The jobs of one account run one after another, so this holds back all that is charged to it meanwhile. */
async function whileBusy(owner: string, work: () => Promise<unknown>): Promise<void> {
  let isDone = false;
  const busy = inSlices(near.broker.accounts.named(owner).clock, owner, { next: () => ({ done: isDone, value: undefined }) });
  await work().finally(() => (isDone = true));
  await busy;
}

t.test("a user's presence changes are not charged to its tenant, on either broker", async (t) => {
  const farBob = clientOf(await userToken('bob', permissions), { url: `http://${far.base}` });
  const [own, ...watchers] = await Promise.all([ann.presence('room'), bob.presence('room'), farBob.presence('room')]);
  await whileBusy('public', async () => {
    await own.set('typing');
    await until(() => watchers.every(({ members }) => members.get('ann') === 'typing'));
  });
  t.equal(own.count, 2);
});

t.test("an inbox's counts and marks wait for their own user's work, and for nobody else's", async (t) => {
  await Promise.all(['ann', 'bob'].map((key) => root.producer('inbox').send('hello', { key })));
  const [ofAnn, ofBob] = await Promise.all([ann.inbox('inbox'), bob.inbox('inbox')]);
  await whileBusy('public', async () => t.equal(await ofAnn.unread(), 1));
  const done: string[] = [];
  await whileBusy('user ann', async () => {
    void ofAnn.unread().then(() => done.push('count'));
    void ofAnn.markAllRead().then(() => done.push('mark'));
    await ofBob.markAllRead();
    const { subscriptions } = (await root.admin.get('persistent/public/default/inbox/stats')) as { subscriptions: { ann: { msgBacklog: number } } };
    t.same([await ofBob.unread(), done, subscriptions.ann.msgBacklog], [0, [], 1]);
  });
  await until(() => done.length === 2);
  t.equal(await ofAnn.unread(), 0);
});
