import t from 'tap';
import { propertiesIn, quotasIn, rolesIn, topicIn } from './form-values.ts';
import { subscriptionsOverQuota } from './over-quota.ts';
import { searchIn } from './search.ts';

t.test('roles → split at lines and commas, unless quoted or already stored', async (t) => {
  t.same(rolesIn('ann, bob,\n\n carl \nann'), ['ann', 'bob', 'carl']);
  t.same(rolesIn('x, "CN=a,O=b"\nCN=c,O=d', ['CN=c,O=d']), ['x', 'CN=a,O=b', 'CN=c,O=d']);
});

t.test('properties, topics and quotas → as entered, or refused', async (t) => {
  t.same(propertiesIn(' a =b=c\n\nd='), { a: 'b=c', d: '' });
  for (const text of ['a', ' =b', 'a=1\na=2']) t.throws(() => propertiesIn(text), text);
  t.same(
    ['x', 'a/b/x', 'topic://a/b/x'].map((name) => topicIn(name)),
    ['persistent://public/default/x', 'persistent://a/b/x', 'topic://a/b/x'],
  );
  for (const name of [' ', 'a/', 'a/x', 'http://a/b/x']) t.throws(() => topicIn(name), name);
  const quotas = (fields) => quotasIn((name) => fields[name] ?? '');
  t.same(quotas({ limitTime: '60', message_age: 'p' }), { message_age: { limitSize: -1, limitTime: 60, policy: 'p' } });
  for (const limitSize of ['', '0', '1.5', '1G', '-2']) t.throws(() => quotas({ limitSize }), limitSize);
});

t.test('an address → its search', async (t) => {
  const search = (query) => searchIn(new URLSearchParams(query));
  t.same(search(''), { direction: 'backward', filter: {} });
  t.same(search({ start: 'position', position: '7:5', property: 'a', until: '1970-01-01T00:00:01Z' }), {
    direction: 'forward',
    from: '7:5',
    filter: { properties: { a: null }, untilMs: 1999 },
  });
  t.throws(() => search({ since: 'yesterday' }), /is not a time/);
});

t.test('a quota → the subscriptions that reach it on some partition', async (t) => {
  const backlog = (backlogSize, earliestMsgPublishTimeInBacklog) => ({
    isDurable: true,
    msgBacklog: 1,
    backlogSize,
    earliestMsgPublishTimeInBacklog,
  });
  const stats = {
    partitions: { 0: { subscriptions: { large: backlog(100, 9000), old: backlog(60, 1000) } }, 1: { subscriptions: { old: backlog(60, 9000) } } },
  };
  const over = (quotaType, limit) => subscriptionsOverQuota(stats, [{ code: 'backlog-quota', quotaType, limit }], 10_000);
  t.same([over('destination_storage', 100), over('message_age', 5), subscriptionsOverQuota(stats, [], 10_000)], [['large'], ['old'], []]);
});
