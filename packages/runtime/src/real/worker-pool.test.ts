// Level: integration

import { getPriority } from 'node:os';
import t from 'tap';
import { callWithinCpu } from './worker-deadline.ts';
import { WorkerPool } from './worker-pool.ts';

const script = `
import { serveTasks } from '${new URL('./worker-pool.ts', import.meta.url)}';
import { DaybookError } from '${new URL('../base/errors.ts', import.meta.url)}';
import { callWithinCpu } from '${new URL('./worker-deadline.ts', import.meta.url)}';
import { getPriority } from 'node:os';
serveTasks({
  priority: () => getPriority(),
  stalledOnce: (gate) => callWithinCpu(200, () => Atomics.add(gate, 1, 1) === 0 ? Atomics.wait(gate, 0, 0) : 'repeated'),
  endless: () => callWithinCpu(20, () => { for (;;); }),
  echo: (value) => value,
  wait: (gate) => Atomics.wait(gate, 0, 0, 30_000),
  refuse: () => { throw new DaybookError('X_NO', 'later', 'no'); },
  crash: () => new Promise(() => setImmediate(() => { throw new Error('crashed'); })),
});`;
const poolOf = () => new WorkerPool(new URL(`data:text/javascript,${encodeURIComponent(script)}`));
const gate = () => new Int32Array(new SharedArrayBuffer(4));
const open = (one) => {
  Atomics.store(one, 0, 1);
  Atomics.notify(one, 0);
};

t.test('worker pool: bytes, coded errors and a crash → each reaches its caller, and the next task runs', async (t) => {
  const pool = poolOf();
  const bytes = Buffer.alloc(100_000, 'ab');
  t.same(await pool.run('a', 'echo', bytes.subarray(1)), bytes.subarray(1));
  t.equal(bytes.length, 100_000, "the caller's buffer is not moved");
  await t.rejects(pool.run('a', 'refuse'), { name: 'DaybookError', code: 'X_NO', retry: 'later', message: 'no' });
  const crash = pool.run('a', 'crash');
  const after = pool.run('a', 'echo', 7);
  await t.rejects(crash, /crashed/);
  t.equal(await after, 7);
});

t.test('worker pool: owners with many tasks → each takes one thread, and another owner goes before their next task', async (t) => {
  const pool = poolOf();
  const first = gate();
  const rest = gate();
  const busy = [first, rest, rest].map((one) => pool.run('a', 'wait', one));
  t.equal(await pool.run('b', 'echo', 1), 1);
  busy.push(pool.run('b', 'wait', rest));
  const third = pool.run('c', 'echo', 2);
  open(first);
  t.equal(await third, 2);
  open(rest);
  await Promise.all(busy);
});

t.test('worker pool: a low priority, and deadlines that allow for it', { skip: process.platform !== 'linux' }, async (t) => {
  const pool = poolOf();
  const own = getPriority();
  t.same([await pool.run('a', 'priority'), getPriority()], [Math.min(19, own + 10), own]);
  t.equal(await pool.run('a', 'stalledOnce', new Int32Array(new SharedArrayBuffer(8))), 'repeated');
  await t.rejects(pool.run('a', 'endless'), /timed out/);
  const gate = new Int32Array(new SharedArrayBuffer(8));
  const stalledOnce = () => (Atomics.add(gate, 1, 1) === 0 ? Atomics.wait(gate, 0, 0, 30_000) : 'repeated');
  t.equal(callWithinCpu(200, stalledOnce), 'repeated', 'a simulation runs its tasks on the main thread');
});
