import t from 'tap';
import { CoordinatorState } from './coordinator-state.ts';

const rules = { openMax: 10, timeoutMaxMs: 1000, isSuperuser: (role) => role === 'admin' };
const id = '3:0';

function withOneOpen() {
  const state = new CoordinatorState(3, rules);
  state.apply(state.begin({ role: 'shop', timeoutMs: 100 }, 0));
  return state;
}

t.test('only its own role or a superuser may use or end a transaction', async (t) => {
  const state = withOneOpen();
  for (const role of ['other', undefined]) {
    t.throws(() => state.enlist({ id, role, topic: 't' }), { code: 'TRANSACTION_NOT_OWNER' });
    t.throws(() => state.end({ id, role, outcome: 'aborted' }), { code: 'TRANSACTION_NOT_OWNER' });
  }
  for (const role of ['shop', 'admin']) t.match(state.end({ id, role, outcome: 'committed' }), { decision: 'committed' });
});

t.test('the first decision is final, also after a snapshot', async (t) => {
  const state = withOneOpen();
  state.apply(state.enlist({ id, role: 'shop', topic: 't' }));
  t.equal(state.expire(id, 99), undefined);
  state.apply(state.expire(id, 100));
  const next = new CoordinatorState(3, rules);
  for (const record of JSON.parse(JSON.stringify([...state.snapshot()]))) next.apply(record);
  t.throws(() => next.end({ id, role: 'shop', outcome: 'committed' }), { message: /it has timed out/ });
  t.equal(next.end({ id, role: 'shop', outcome: 'aborted' }), undefined);
  t.same([...next.topicsOf(id)], ['t']);
  t.equal(next.begin({ role: 'shop' }, 0).id, '3:1');
});

t.test('no role takes every slot, and many roles leave some too', async (t) => {
  const state = new CoordinatorState(0, { ...rules, openMax: 10_000 });
  const fill = (role) => {
    for (let count = 0; ; count++) {
      try {
        state.apply(state.begin({ role }, 0));
      } catch (error) {
        return [count, error.code];
      }
    }
  };
  t.same(fill('first'), [9000, 'TRANSACTION_TOO_MANY_OF_ROLE']);
  t.same(fill('second'), [91, 'TRANSACTION_TOO_MANY_OF_ROLE']);
  for (let index = 0; index < 50; index++) t.ok(fill(`role-${index}`)[0] > 0);
  t.match(fill(undefined), [Number, 'TRANSACTION_TOO_MANY']);
  t.equal(state.unfinished.size, 10_000, 'without authentication, every slot can be used');
});

t.test('a transaction counts once for each tenant whose topics it uses, until it is decided', async (t) => {
  const limited = { ...rules, tenantRefusal: (tenant, openCount) => (tenant === 'acme' && openCount >= 1 ? new Error('quota') : undefined) };
  const state = new CoordinatorState(3, limited);
  for (const role of ['a', 'b']) state.apply(state.begin({ role }, 0));
  for (const topic of ['acme/shop/one', 'acme/shop/two']) state.apply(state.enlist({ id, role: 'a', topic }));
  const next = new CoordinatorState(3, limited);
  for (const record of state.snapshot()) next.apply(record);
  const enlist = (topic) => next.enlist({ id: '3:1', role: 'b', topic });
  t.throws(() => enlist('acme/shop/one'), { message: 'quota' });
  t.ok(enlist('other/app/one'));
  next.apply(next.end({ id, role: 'a', outcome: 'aborted' }));
  t.ok(enlist('acme/shop/one'));
});
