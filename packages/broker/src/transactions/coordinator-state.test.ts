import t from 'tap';
import { CoordinatorState } from './coordinator-state.js';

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
