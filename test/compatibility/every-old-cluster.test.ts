// Level: long

import { freePort, until } from '@daybook/runtime/testing';
import t from 'tap';
import { clusterTestOptions, startCluster } from './mixed-cluster.ts';
import { checkStartAfter } from './old-cluster.ts';
import { buildRelease, currentRoot, installRelease, releases, runDaybook } from './releases.ts';

t.setTimeout(1_800_000);
for (const release of releases) {
  t.test(`a cluster of ${release}`, clusterTestOptions(release), async (t) => {
    const root = await installRelease(release);
    for (const ending of ['kill', 'stop'])
      await t.test(`after a ${ending} → this build starts on its folder`, { timeout: 180_000 }, (t) => checkStartAfter(t, root, ending));
  });
}

const tooOld = releases.at(-2);
t.test(`members of ${tooOld} on a separate ZooKeeper → refused while they run, and outlasted after a kill`, clusterTestOptions(tooOld), async (t) => {
  const { metadata, bookies, brokers } = await startCluster(t, await buildRelease(tooOld));
  const refused = runDaybook(currentRoot, ['broker', '--metadata', metadata, '--host', '127.0.0.1', '--port', `${await freePort()}`]);
  t.teardown(() => refused.kill9());
  await until(() => !refused.isRunning, 'the broker has exited');
  t.match(refused.output, /runs a release before/);

  const members = [...bookies, ...brokers];
  await Promise.all(members.map((member) => member.kill9()));
  await t.resolves(Promise.all(members.map((member) => member.restart(currentRoot))));
});
