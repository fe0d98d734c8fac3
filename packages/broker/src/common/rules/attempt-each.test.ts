import { metadataErrors } from '@daybook/metadata';
import t from 'tap';
import { attemptEach } from './attempt-each.ts';

async function attempt(errors) {
  let count = 0;
  const error = await attemptEach(errors, async (one) => {
    count++;
    if (one !== undefined) throw one;
  }).catch((thrown) => thrown);
  return [count, error?.message];
}

t.test('continues after errors and reports the first, but stops at a metadata outage', async (t) => {
  const outage = metadataErrors.UNAVAILABLE('no connection');
  t.same(await attempt([undefined, undefined]), [2, undefined]);
  t.same(await attempt([new Error('first'), new Error('second'), undefined]), [3, 'first']);
  t.same(await attempt([new Error('first'), outage, undefined]), [2, outage.message]);
});
