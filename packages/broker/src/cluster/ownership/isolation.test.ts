import t from 'tap';
import { keepApart } from './anti-affinity.ts';
import { brokersAllowed, isolationRule } from './isolation.ts';

const live = ['big-1:8080', 'big-2:8080', 'spare-1:8080', 'small-1:8080'];

t.test(
  'isolation: a policy with primary and secondary brokers → those alone, the secondary ones as soon as too few primary ones are up',
  async (t) => {
    const rule = isolationRule({
      namespaces: ['shop/.*'],
      primary: ['big-.*'],
      secondary: ['spare-1:8080'],
      auto_failover_policy: { policy_type: 'min_available', parameters: { min_limit: '2', usage_threshold: '100' } },
    });
    const allowed = (name: string, brokerIds = live) => brokersAllowed([rule], name, brokerIds);
    t.same(allowed('shop/orders'), ['big-1:8080', 'big-2:8080']);
    t.same(allowed('shop/orders', live.slice(1)), ['big-2:8080', 'spare-1:8080']);
    t.same(allowed('shop/orders', ['small-1:8080']), [], 'nobody else');
    t.same(allowed('workshop/orders'), ['spare-1:8080', 'small-1:8080'], 'not those that others have for themselves');
    t.same(allowed('workshop/orders', live.slice(0, 2)), live.slice(0, 2), 'unless there is no other');
    t.same(brokersAllowed([], 'shop/orders', live), live);
  },
);

t.test('isolation: what cannot be obeyed → refused', async (t) => {
  for (const text of ['(', 'x'.repeat(700_000)]) t.throws(() => isolationRule({ namespaces: [text] }), { code: 'DIRECTORY_INVALID' });
  t.throws(() => isolationRule({ auto_failover_policy: { parameters: { min_limit: 'two' } } }), { code: 'DIRECTORY_INVALID' });
  t.same(isolationRule({ auto_failover_policy: null }).primaryCountMin, 1);
});

t.test(
  'anti-affinity: any number of namespaces and brokers → as few as possible share one, all brokers have something to do, and each namespace has one',
  async (t) => {
    for (let brokersCount = 1; brokersCount <= 6; brokersCount++) {
      for (let namesCount = 1; namesCount <= 8; namesCount++) {
        const brokerIds = Array.from({ length: brokersCount }, (_, index) => `b${index}:1`);
        const members = new Map(Array.from({ length: namesCount }, (_, index) => [`p/n${index}`, brokerIds]));
        const apart = [...keepApart({ members, domainOf: (id) => id }).values()];
        const uses = brokerIds.map((id) => apart.filter((ids) => ids.includes(id)).length);
        t.ok(apart.every(({ length }) => length > 0));
        t.ok(Math.min(...uses) > 0 && Math.max(...uses) <= Math.ceil(namesCount / brokersCount), `${namesCount} on ${brokersCount}: ${uses}`);
      }
    }
    t.same([...keepApart({ members: new Map([['p/n', []]]), domainOf: (id) => id }).values()], [[]]);
  },
);
