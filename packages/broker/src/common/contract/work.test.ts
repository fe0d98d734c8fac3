import t from 'tap';
import { userOf } from './work.js';

t.test("userOf: tenants' users of one name have their own queues, and a service has none", async (t) => {
  const [one, other] = ['acme', 'globex'].map((tenant) => userOf({ role: `ann@${tenant}`, user: { name: 'ann', tenant } }));
  t.not(one, other);
  t.same([userOf({ role: 'billing' }), userOf(undefined)], [undefined, undefined]);
});
