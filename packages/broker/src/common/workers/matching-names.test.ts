import t from 'tap';
import { matchingNames } from './matching-names.ts';

const long = 'customer_order_events_europe_west_production';

t.test('a pattern that backtracks exponentially → matched, unless it needs backtracking', async (t) => {
  t.same(await matchingNames('(\\w+-?)+-dlq', [long, `${long}-dlq`]), [1]);
  await t.rejects(matchingNames('(?!x)(\\w+-?)+-dlq', [long]), /timed out/);
});

t.test("patterns → match whole names by JavaScript's rules, in either engine", async (t) => {
  const names = ['orders', 'orders-DLQ', 'aa', 'z', 'a\nb', 'a]'];
  const cases = { 'orders|aa': [0, 2], '(?!.*DLQ)ord.*': [0], '(a)\\1': [2], '\\z': [3], 'a.b': [4], '[[:alpha:]]': [5], rder: [] };
  for (const [pattern, indexes] of Object.entries(cases)) t.same(await matchingNames(pattern, names), indexes, pattern);
  await t.rejects(matchingNames('(', []), SyntaxError);
});
