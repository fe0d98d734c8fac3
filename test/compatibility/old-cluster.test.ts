// Level: long

import t from 'tap';
import { clusterTestOptions } from './mixed-cluster.ts';
import { checkStartAfter } from './old-cluster.ts';
import { buildRelease, releases } from './releases.ts';

/** The newest release that cannot run beside this build. */
const release = releases.at(-2);

t.setTimeout(400_000);
t.test(`every process of a cluster of ${release} is killed → this build starts on its folder`, clusterTestOptions(release), async (t) =>
  checkStartAfter(t, await buildRelease(release), 'kill'),
);
