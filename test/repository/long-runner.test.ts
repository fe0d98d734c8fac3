import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { root } from '../root.ts';

const { readRecords, runParts } = await import(pathToFileURL(join(root, 'scripts/long-runner.mjs')).href);

async function run(t, parts, records, budgetMs = Number.POSITIVE_INFINITY) {
  const logDirectory = t.testdir({ 'records.json': JSON.stringify(records) });
  const recordFile = join(logDirectory, 'records.json');
  const outcomes = await runParts(parts, { budgetMs, recordFile, logDirectory, commit: 'new', print: () => undefined });
  return { outcomes: [...outcomes].map((entry) => entry.join(' ')), records: readRecords(recordFile), logDirectory };
}

const passedIn = (year, seconds = 1) => ({ commit: 'old', passedAt: `${year}-01-01T00:00:00.000Z`, seconds });

t.test('a budget → failing and unproven parts first, then the oldest, without those that would not fit', async (t) => {
  const parts = { recent: 'true', old: 'true', tooLong: 'true', failing: 'true', never: 'true' };
  const before = { recent: passedIn(2022), old: passedIn(2021), tooLong: passedIn(2020, 900), failing: { ...passedIn(2023), isFailing: true } };
  const { outcomes, records } = await run(t, parts, before, 600_000);
  t.strictSame(outcomes, ['failing passed', 'never passed', 'old passed', 'recent passed']);
  t.strictSame(records.tooLong, before.tooLong);
  t.strictSame(Object.keys(records.failing), ['commit', 'passedAt', 'seconds']);
  t.equal(records.failing.commit, 'new');
});

t.test('a failure or a skip → keeps the last pass and the log', async (t) => {
  const before = { exits: passedIn(2020), skips: passedIn(2021) };
  const { outcomes, records, logDirectory } = await run(t, { exits: 'false', skips: 'echo SKIPPED all' }, before);
  t.strictSame(outcomes, ['exits FAILED', 'skips FAILED']);
  t.strictSame(records, { exits: { ...before.exits, isFailing: true }, skips: { ...before.skips, isFailing: true } });
  t.ok(existsSync(join(logDirectory, 'skips.failed.log')));
});

t.test('the budget ends during a part → it neither passes nor fails, and no other starts', async (t) => {
  const { outcomes, records } = await run(t, { endless: 'trap "exit 0" TERM; sleep 600 & wait', next: 'true' }, {}, 500);
  t.strictSame(outcomes, ['endless unfinished']);
  t.strictSame(Object.keys(records.endless), ['seconds']);
});
