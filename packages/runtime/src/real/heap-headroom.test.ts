// Level: integration, own-process

import { spawnSync } from 'node:child_process';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { bufferAccountingFlags, growingPercent, keepHeapHeadroom } from './heap-headroom.ts';

const mib = 1024 * 1024;

t.test('heap headroom: share of what is live → the headroom, then the double, then a bounded growth', (t) => {
  t.equal(growingPercent(10 * mib, 48 * mib), 480);
  t.equal(growingPercent(48 * mib, 48 * mib), 100);
  t.equal(growingPercent(150 * mib, 48 * mib), 100);
  t.equal(growingPercent(400 * mib, 48 * mib), 48);
  t.equal(growingPercent(2000 * mib, 48 * mib), 15);
  t.equal(growingPercent(0, 1), 100);
  t.end();
});

t.test('heap headroom: what is live grows → a smaller share after the next marking', async (t) => {
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc') as () => void;
  const flags: string[] = [];
  keepHeapHeadroom(256 * mib, (each) => flags.push(each));
  const shareOf = (flag: string | undefined): number => Number(/^--heap-growing-percent=(\d+)$/.exec(flag ?? '')?.[1]);
  const first = shareOf(flags.at(-1));
  const live = Array.from({ length: 100_000 }, (_, i) => ({ i, more: new Array(60).fill(i) }));
  const before = flags.length;
  gc();
  while (flags.length === before) await setTimeout(1);
  t.ok(first > 200, `${first} % of a few megabytes`);
  t.ok(shareOf(flags.at(-1)) < first / 1.5, `${flags.at(-1)} with 50 MiB more`);
  t.equal(live.length, 100_000);
});

t.test('heap headroom: this version of Node.js → it has each flag for buffers', async (t) => {
  const { status, stderr } = spawnSync(process.execPath, [...bufferAccountingFlags, '--eval', ''], { encoding: 'utf8', timeout: 60_000 });
  t.same({ status, stderr }, { status: 0, stderr: '' });
});

t.test('heap headroom: idle after large buffers came and went → their memory is given back; what is still used stays', async (t) => {
  const program = `
    const [module] = process.argv.slice(1);
    (await import(module)).releaseBuffersWhenIdle(20);
    const used = Array.from({ length: 8 }, () => Buffer.alloc(5e6, 1));
    let gone = Array.from({ length: 30 }, () => Buffer.alloc(5e6, 1));
    gone = undefined;
    while (process.memoryUsage().arrayBuffers > 60e6) await new Promise((resolve) => setTimeout(resolve, 20));
    console.log(used.length, process.memoryUsage().arrayBuffers >= 40e6);
  `;
  const module = fileURLToPath(new URL('./heap-headroom.ts', import.meta.url));
  // Without V8's own idea of it, which comes after seconds, minutes or never.
  const words = ['--no-memory-reducer', '--input-type=module', '-e', program, module];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8', timeout: 20_000 });
  t.same([stdout, stderr], ['8 true\n', '']);
});

t.test('heap headroom: the collection after a burst → optimized code stays, although its objects are gone', async (t) => {
  const program = `
    const { keepHeapHeadroom, releaseBuffersWhenIdle } = await import(process.argv[1]);
    const { setTimeout } = await import('node:timers/promises');
    keepHeapHeadroom();
    globalThis.burst = Buffer.alloc(40e6);
    globalThis.Message = class { constructor(id) { this.id = id; } };
    globalThis.create = (id) => new Message(id);
    // Moves them to the old generation, as in a server that has run for a while.
    gc();
    gc();
    %PrepareFunctionForOptimization(Message);
    %PrepareFunctionForOptimization(create);
    for (let id = 0; id < 100; id++) create(id);
    %OptimizeFunctionOnNextCall(create);
    create(0);
    const wasOptimized = %ActiveTierIsTurbofan(create);
    globalThis.burst = undefined;
    releaseBuffersWhenIdle(20);
    while (process.memoryUsage().arrayBuffers > 30e6) await setTimeout(20);
    console.log(wasOptimized, %ActiveTierIsTurbofan(create));
  `;
  const module = fileURLToPath(new URL('./heap-headroom.ts', import.meta.url));
  // V8 retains a hidden class only if its constructor is marked by the final pause, which a preempted background thread can miss.
  const flags = ['--no-concurrent-marking', '--no-memory-reducer', '--expose-gc', '--allow-natives-syntax'];
  const words = [...flags, '--input-type=module', '-e', program, module];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8', timeout: 20_000 });
  t.same([stdout, stderr], ['true true\n', '']);
});

t.test('heap headroom: a load that keeps buffer memory constant → no forced collection until it ends', async (t) => {
  const program = `
    const [module] = process.argv.slice(1);
    const { constants } = await import('node:perf_hooks');
    let forcedCount = 0;
    new PerformanceObserver((list) => {
      forcedCount += list.getEntries().filter(({ detail }) => detail.flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED).length;
    }).observe({ entryTypes: ['gc'] });
    globalThis.used = Buffer.alloc(50e6, 1);
    (await import(module)).releaseBuffersWhenIdle(20);
    for (const endMs = performance.now() + 300; performance.now() < endMs; ) await new Promise(setImmediate);
    const underLoad = forcedCount;
    while (forcedCount === 0) await new Promise((resolve) => setTimeout(resolve, 20));
    console.log(underLoad);
  `;
  const module = fileURLToPath(new URL('./heap-headroom.ts', import.meta.url));
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program, module], { encoding: 'utf8', timeout: 20_000 });
  t.same([stdout, stderr], ['0\n', '']);
});

/** Lets so many buffers of 64 KiB pass through a small heap, and prints how often all of it was marked meanwhile. */
const markingsProgram = `
  const [module, isKept] = process.argv.slice(1);
  if (isKept === 'true') (await import(module)).keepHeapHeadroom();
  const { PerformanceObserver, constants } = await import('node:perf_hooks');
  let markings = 0;
  new PerformanceObserver((list) => {
    for (const { detail } of list.getEntries()) if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) markings++;
  }).observe({ entryTypes: ['gc'] });
  const live = Array.from({ length: 100_000 }, (_, i) => ({ i, name: String(i) }));
  for (let round = 0; round < 4_000; round++) {
    for (let i = 0; i < 8; i++) Buffer.allocUnsafeSlow(65_536).fill(i);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await new Promise((resolve) => setTimeout(resolve, 50));
  console.log(markings, live.length);
`;

t.test('heap headroom: buffers pass through a small heap → it is marked less often, and V8 knows every flag', (t) => {
  const module = fileURLToPath(new URL('./heap-headroom.ts', import.meta.url));
  const markings = (isKept: boolean): number => {
    const words = ['--max-semi-space-size=8', '--input-type=module', '-e', markingsProgram, module, String(isKept)];
    const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8', env: { ...process.env, NODE_OPTIONS: '' } });
    t.equal(stderr, '');
    return Number.parseInt(stdout, 10);
  };
  const plain = markings(false);
  const kept = markings(true);
  // The number depends on how much time the background threads get.
  t.ok(plain > 2, `${plain} times without it`);
  t.ok(kept < plain, `${kept} times with it, ${plain} without`);
  t.end();
});
