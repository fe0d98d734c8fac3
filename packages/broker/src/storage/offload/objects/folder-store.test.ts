// Level: integration

import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync, readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { FolderStore } from './folder-store.ts';

t.test('a folder that hangs → calls time out or are cancelled, other files stay usable, and the store recovers', async (t) => {
  const folder = t.testdir({ share: {} });
  const pipe = join(folder, 'share', 'hung');
  // Opening a named pipe blocks a thread as a hard NFS mount does.
  execFileSync('mkfifo', [pipe]);
  const store = new FolderStore(join(folder, 'share'), 50);
  const stop = new AbortController();
  const calls = [
    ...Array.from({ length: 8 }, () => t.rejects(store.get('hung', { offset: 0, bytes: 1 }), /no response within 50 ms/)),
    t.rejects(store.put('late', [Buffer.from('x')], stop.signal), /cancelled/),
  ];
  stop.abort();
  await Promise.all(calls);
  await t.resolves(writeFile(join(folder, 'journal'), 'x'));

  const writer = openSync(pipe, constants.O_RDWR);
  const patient = new FolderStore(store.location);
  await patient.put('after', [Buffer.from('x')]);
  closeSync(writer);
  t.equal(String(await patient.get('after')), 'x');
  t.same(readdirSync(store.location).sort(), ['after', 'hung']);
});
