import type { Position } from '@daybook/proto';
import t from 'tap';
import { SnapshotHistory, snapshotsMax } from './snapshot-history.ts';
import { SnapshotRequests } from './snapshot-requests.ts';

const at = (entryId: number) => ({ ledgerId: 1, entryId }) as Position;
const snapshotAt = (entryId: number, takenMs = entryId * 500) => ({ takenMs, local: at(entryId), remotes: [] });
const passedUpTo = (history: SnapshotHistory, mark: number) => history.newestPassed(({ entryId }) => entryId <= mark);

t.test('a subscription gets the newest snapshot that it has passed, until none needs it', async (t) => {
  const history = new SnapshotHistory();
  for (const entryId of [10, 20, 30]) history.apply({ snapshot: snapshotAt(entryId) });
  t.same(
    [9, 10, 29, 99].map((mark) => passedUpTo(history, mark)?.local.entryId),
    [undefined, 10, 20, 30],
  );
  history.apply({ snapshot: snapshotAt(30, 1), keptFrom: at(20) });
  t.same(history.snapshot(), [{ snapshot: snapshotAt(20) }, { snapshot: snapshotAt(30, 1) }]);
});

t.test('situation 10: a subscription that is two hours behind still finds a snapshot within 2 s', async (t) => {
  const history = new SnapshotHistory();
  const count = 2 * 3600 * 2;
  for (let entryId = 0; entryId < count; entryId++) history.apply({ snapshot: snapshotAt(entryId) });
  t.ok(history.snapshot().length <= snapshotsMax);
  const lagsMs = Array.from({ length: count }, (_, mark) => mark * 500 - (passedUpTo(history, mark)?.takenMs ?? -1e9));
  t.ok(Math.max(...lagsMs) <= 2000, `${Math.max(...lagsMs)} ms`);
});

t.test('several clusters answer twice, the first answers count, and a repeated one is not a second', async (t) => {
  const requests = new SnapshotRequests();
  const answer = (cluster: string, entryId: number) => ({ cluster, position: at(entryId) });
  requests.start('x', ['b', 'c'], { nowMs: 0, timeoutMs: 1000 });
  t.same(
    [answer('b', 1), answer('b', 2), answer('d', 3)].map((one) => requests.answered('x', one)),
    [undefined, undefined, undefined],
  );
  t.same(requests.answered('x', answer('c', 4)), { nextRoundId: 'x-2' });
  t.same([requests.answered('x', answer('c', 4)), requests.answered('x-2', answer('b', 5))], [undefined, undefined]);
  t.same(requests.answered('x-2', answer('c', 6)), { remotes: [answer('b', 1), answer('c', 4)] });
});
