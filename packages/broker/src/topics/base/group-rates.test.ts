import { MemoryTree, paths } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { encodeRecord, readRecord } from '../../cluster/policies/records.ts';
import { GroupRates } from './group-rates.ts';

t.test('resource groups: a broker lets its part pass: the limit divided by the brokers there are; without a limit all passes', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const store = new MemoryTree().openSession({ clock });
  const path = paths.record(paths.resourceGroups, 'small');
  const resourceGroup = async () => (await readRecord(store, path))?.record;
  const changed: string[] = [];
  const rates = new GroupRates({ store, clock, logger: silentLogger, resourceGroup, liveBrokers: () => store.children(paths.brokers) }, (name) =>
    changed.push(name),
  );
  t.equal(rates.of(undefined), undefined);
  const group = rates.of('small');
  t.equal(rates.of('small'), group, 'shared');
  await queue.runFor(10);
  t.equal(group?.publish.roomCount(1), Number.POSITIVE_INFINITY, 'a group that nobody made limits nothing');
  const set = async (at: string, record: Record<string, unknown>) => {
    await queue.complete(store.put(at, encodeRecord(record), 'any'));
    await queue.runFor(2_000);
  };
  await set(path, { publishRateInMsgs: 100, dispatchRateInBytes: 1_000 });
  t.same([group?.publish.roomCount(1), group?.dispatch.roomCount(1)], [100, 1_000]);
  for (const name of ['one:1', 'two:1']) await set(paths.broker(name), {});
  t.same([group?.publish.roomCount(1), group?.dispatch.roomCount(1)], [50, 500]);
  t.same([...new Set(changed)], ['small']);
  rates.close();
  await set(path, { publishRateInMsgs: 10 });
  t.equal(group?.publish.roomCount(1), 50);
});
