import t from 'tap';
import { site } from '../backup/testing/site.ts';
import { MigrationRecord } from './record.ts';
import { endPlan, finishPlan, optionsText, resumedOptions, savePlan } from './resume.ts';
import { Selection } from './selection.ts';

const serviceUrl = ['pulsar://daybook:6650'];
const cases = [
  ['no plan', [], {}, ''],
  [
    'all unfinished selections',
    [{ namespace: ['a/x'], serviceUrl }, { tenant: ['b'] }],
    {},
    `--tenant b --namespace a/x --service-url ${serviceUrl}`,
  ],
  ['an interrupted cut-over does not widen', [{}, { namespace: ['a/x'], cutOver: true }], {}, '--namespace a/x'],
  ['a part of a plan', [{ tenant: ['a'], overwrite: true, manual: true }], { namespace: ['a/x'] }, '--manual --overwrite'],
  ['destructive options do not widen', [{ namespace: ['a/x'], overwrite: true, abandonTransactions: true }], { tenant: ['a'] }, ''],
  ['a name that only begins alike', [{ namespace: ['a/x'], manual: true }], { namespace: ['a/xy'] }, ''],
  ['an address for clients ends a manual plan', [{ manual: true }], { serviceUrl }, ''],
];

t.test('a run continues the plans that its selection touches', async (t) => {
  const { calls } = await site(t);
  for (const [index, [name, plans, given, expected]] of cases.entries()) {
    for (const plan of plans) await savePlan(await MigrationRecord.read(calls, `m${index}`), plan);
    t.equal(optionsText(resumedOptions(await MigrationRecord.read(calls, `m${index}`), given)), expected, name);
  }
});

t.test("concurrent runs keep each other's plans, and end only their own", async (t) => {
  const { calls } = await site(t);
  const records = await Promise.all([0, 1, 2].map(() => MigrationRecord.read(calls, 'm')));
  await Promise.all(records.map((record, index) => savePlan(record, { namespace: [`a/x${index}`, `a/y${index}`] })));
  await endPlan(records[0], new Selection({ namespace: ['a/x0', 'a/y0', 'a/x1'] }));
  t.same(resumedOptions(await MigrationRecord.read(calls, 'm'), {}).namespace.sort(), ['a/x2', 'a/y1', 'a/y2']);
});

t.test('a cut-over that a following run has finished is still the one to repeat', async (t) => {
  const record = await MigrationRecord.read((await site(t)).calls, 'm');
  const selection = { namespace: ['a/x'] };
  await savePlan(record, { ...selection, cutOver: true });
  await finishPlan(record, selection, {});
  t.same(resumedOptions(record, {}), selection);
  await finishPlan(record, { ...selection, cutOver: true }, {});
  t.same(resumedOptions(record, {}), {}, 'after a cut-over that named its selection, no selection means everything');
});
