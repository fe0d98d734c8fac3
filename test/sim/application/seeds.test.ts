// Level: integration, own-process

import t from 'tap';
import { runApplicationSeed } from './seed.ts';

t.setTimeout(300_000);

const run = (seed) => runApplicationSeed({ world: 'application', seed });

// `.ci/simulate` runs these seeds and many more.
t.test('fixed seeds have no unknown failure', async (t) => {
  for (let seed = 1; seed <= 3; seed++) t.equal((await run(seed)).violation, undefined, `seed ${seed}`);
});

t.test('a seed determines its run', async (t) => {
  const hashes = [];
  for (const seed of [1, 2, 1]) hashes.push((await run(seed)).hash);
  t.equal(hashes[0], hashes[2]);
  t.not(hashes[0], hashes[1]);
});
