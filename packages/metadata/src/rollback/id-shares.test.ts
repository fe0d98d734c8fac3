import t from 'tap';
import { decodeClaim, encodeClaim, firstPendingIdOf, isInShare } from './id-shares.ts';

const sharesOf = (count) => Array.from({ length: count }, (_, position) => ({ position, count }));

t.test('any number of bookies → three of them keep each id, or all if there are fewer', async (t) => {
  for (const count of [1, 2, 3, 4, 7, 300]) {
    const keepers = [0, 1, 2, 299, 2 ** 32 + 5].map((id) => sharesOf(count).filter((share) => isInShare(share, id)).length);
    t.same(new Set(keepers), new Set([Math.min(3, count)]), `${count}`);
  }
});

t.test('the claims of the progress keys → the first id that no keeper has seen', async (t) => {
  const stored = (claim) => decodeClaim(encodeClaim(claim));
  const claims = (...ids) => sharesOf(ids.length).map((share, at) => stored({ ...share, firstPendingId: ids[at] }));
  t.equal(firstPendingIdOf([]), undefined);
  t.equal(firstPendingIdOf(claims(7, 12, 9)), 12, 'each has seen all ids');
  t.equal(firstPendingIdOf(claims(20, 20, 20, 20, 3, 3)), 20, 'two are down');
  t.equal(firstPendingIdOf(claims(20, 20, 20, 11, 11, 11)), 11, 'no keeper of id 11 has seen it');
  t.equal(firstPendingIdOf([...claims(20, 20, 20, 11, 11, 11), decodeClaim(Buffer.from('15'))]), 17, 'beside a claim without a share');
});
