import { MemoryTree, paths } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { LiveRecords } from './live-records.ts';
import type { Policies } from './namespace-policies.ts';
import { encodeRecord, readRecord } from './records.ts';

t.test('live policies: everybody hears what holds and each change; a failed read is tried again; nobody listening → nothing is read', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const store = new MemoryTree().openSession({ clock });
  let readsCount = 0;
  let fault: Error | undefined;
  const read = async (name: string) => {
    readsCount++;
    if (fault !== undefined) throw fault;
    return (await readRecord(store, paths.namespace(name)))?.record;
  };
  const set = async (ttl: number) => {
    const done = store.put(paths.namespace('a/b'), encodeRecord({ ttl }), 'any');
    await queue.run({ untilMs: queue.nowMs + 10 });
    await done;
    await queue.run({ untilMs: queue.nowMs + 10 });
  };
  await set(1);
  const live = new LiveRecords({ store, clock, logger: silentLogger, pathOf: paths.namespace, read });
  const heard: Policies[][] = [[], []];
  const first = live.follow('a/b', (policies) => heard[0]!.push(policies));
  await queue.run({ untilMs: queue.nowMs + 10 });
  const second = live.follow('a/b', (policies) => heard[1]!.push(policies));
  t.same(heard, [[{ ttl: 1 }], [{ ttl: 1 }]]);
  fault = new Error('away');
  await set(2);
  fault = undefined;
  await queue.run({ untilMs: queue.nowMs + 2000 });
  t.same(
    heard.map((list) => list.at(-1)),
    [{ ttl: 2 }, { ttl: 2 }],
  );
  first.stop();
  second.stop();
  const before = readsCount;
  await set(3);
  t.equal(readsCount, before);
});
