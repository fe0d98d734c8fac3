// Level: integration

import { linkSync, readdirSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { RealDisk } from './disk.ts';

t.test('a paced removal drops the name at once, ignores missing files, and spares hard links', async (t) => {
  const contents = Buffer.alloc(6_000_000, 1);
  const folder = t.testdir({ linked: contents, plain: contents });
  linkSync(`${folder}/linked`, `${folder}/backup`);
  const disk = new RealDisk();
  for (const name of ['linked', 'plain', 'missing']) await disk.remove(`${folder}/${name}`, { isPaced: true });
  t.same(readdirSync(folder), ['backup']);
  await sleep(2300);
  t.equal(statSync(`${folder}/backup`).size, contents.length);
});
