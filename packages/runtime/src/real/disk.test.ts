// Level: integration

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs, { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import t, { type Test } from 'tap';
import { diskCases } from '../testing/disk-conformance.ts';
import { RealDisk } from './disk.ts';
import { diskFailure } from './disk-failure.ts';

for (const { name, run } of diskCases) {
  t.test(`RealDisk: ${name}`, async (t) => {
    await run(new RealDisk(), t.testdir());
  });
}

t.test('RealDisk: a new volume with lost+found → it is empty', async (t) => {
  const folder = t.testdir();
  for (const name of ['lost+found', '.snapshot']) mkdirSync(`${folder}/${name}`);
  t.same(await new RealDisk().list(folder), []);
  mkdirSync(`${folder}/found`);
  t.same(await new RealDisk().list(folder), ['found']);
});

t.test('RealDisk: the size of a transfer differs from that of a block, as on virtiofs → usage counts blocks', async (t) => {
  const { statfs } = fs;
  t.teardown(() => {
    fs.statfs = statfs;
    syncBuiltinESMExports();
  });
  fs.statfs = (_path, done) => done(null, { bsize: 1 << 20, frsize: 4096, blocks: 1000, bavail: 10 });
  syncBuiltinESMExports();
  t.same(await new RealDisk().usage('.'), { totalBytes: 4_096_000, freeBytes: 40_960 });
});

t.test('diskFailure: errno → code, the system text kept', async (t) => {
  const table: [string, string][] = [
    ['ENOENT', 'DISK_NOT_FOUND'],
    ['EEXIST', 'DISK_EXISTS'],
    ['ENOSPC', 'DISK_FULL'],
    ['EDQUOT', 'DISK_FULL'],
    ['EIO', 'DISK_IO'],
    ['EACCES', 'DISK_IO'],
  ];
  for (const [errno, code] of table) {
    const error = diskFailure('/f', Object.assign(new Error(`${errno}: from the system`), { code: errno }));
    t.equal(error.code, code);
    t.ok((error.cause as Error).message.includes(errno));
  }
});

t.test('RealDisk: /dev/full → FULL', { skip: process.platform !== 'linux' && 'needs Linux' }, async (t) => {
  const file = await new RealDisk().open('/dev/full');
  await t.rejects(file.writeAt(0, Buffer.from('x')), { code: 'DISK_FULL' });
  await file.close();
});

t.test('RealDisk: closed with a write under way → the write ends first', async (t) => {
  const disk = new RealDisk();
  const path = `${t.testdir()}/a`;
  const file = await disk.open(path);
  const write = file.writeAt(0, Buffer.alloc(1_000_000, 1));
  await file.close();
  await write;
  t.equal(await disk.fileBytes(path), 1_000_000);
});

const lockerScript = `
import { RealDisk } from ${JSON.stringify(new URL('./index.ts', import.meta.url).href)};
try {
  await new RealDisk().lock(process.argv[1]);
  console.log('locked');
  setInterval(() => {}, 1000);
} catch (error) { console.log(error.code); }
`;

function locker(t: Test, folder: string, preamble = '') {
  const child = spawn(process.execPath, ['--input-type=module', '-e', preamble + lockerScript, folder], { stdio: ['ignore', 'pipe', 'inherit'] });
  t.teardown(() => child.kill('SIGKILL'));
  const answer = once(child.stdout, 'data').then(([data]) => String(data).trim());
  return { child, answer };
}

t.test('RealDisk.lock: held by another process, even a stopped one → LOCKED; that one killed -9 → free', async (t) => {
  // Deeper than the 107 bytes a socket's path may have.
  const folder = `${t.testdir()}/${'deep'.repeat(30)}`;
  const disk = new RealDisk();
  const { child, answer } = locker(t, folder);
  t.equal(await answer, 'locked');
  await t.rejects(disk.lock(folder), { code: 'DISK_LOCKED' });
  child.kill('SIGSTOP');
  await t.rejects(disk.lock(folder), { code: 'DISK_LOCKED' });
  child.kill('SIGKILL');
  await once(child, 'exit');
  t.equal(readdirSync(folder).length, 1, 'the dead process left its socket');
  const held = await disk.lock(folder);
  t.equal(readdirSync(folder).length, 1, 'which was swept away');
  await held.release();
  t.same(readdirSync(folder), []);
});

t.test('RealDisk.lock outside Linux: holds whatever TMPDIR is, with short and long paths, until the process dies', async (t) => {
  const root = mkdtempSync('/tmp/daybook-lock-');
  t.teardown(() => rmSync(root, { recursive: true }));
  const macos = (temporary: string): string =>
    `Object.defineProperty(process, 'platform', { value: 'darwin' }); process.env.TMPDIR = ${JSON.stringify(temporary)};`;
  const names = ['data', 'deep'.repeat(30)];
  for (const folder of names.map((name) => `${root}/${name}`)) {
    const first = locker(t, folder, macos(root));
    t.equal(await first.answer, 'locked');
    t.equal(await locker(t, folder, macos(folder)).answer, 'DISK_LOCKED');
    first.child.kill('SIGKILL');
    await once(first.child, 'exit');
    t.equal(await locker(t, folder, macos(folder)).answer, 'locked');
  }
  t.same(readdirSync(root).sort(), names, 'no link is left behind');
});

t.test('RealDisk.lock: several processes at once → at most one holds it', async (t) => {
  const folder = t.testdir();
  mkdirSync(folder, { recursive: true });
  const lockers = [1, 2, 3, 4].map(() => locker(t, folder));
  const answers = await Promise.all(lockers.map(({ answer }) => answer));
  t.equal(answers.filter((answer) => answer === 'locked').length, 1);
  t.equal(answers.filter((answer) => answer === 'DISK_LOCKED').length, 3);
});
