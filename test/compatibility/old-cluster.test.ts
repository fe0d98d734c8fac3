// Level: long

import t from 'tap';
import { clusterTestOptions } from './mixed-cluster.js';
import { checkStartAfter } from './old-cluster.js';
import { buildRelease, releases } from './releases.js';

/** The newest release that cannot run beside this build. */
const release = releases.at(-2);

t.setTimeout(400_000);
t.test(`every process of a cluster of ${release} is killed → this build starts on its folder`, clusterTestOptions(release), async (t) =>
  checkStartAfter(t, await buildRelease(release), 'kill'),
);
