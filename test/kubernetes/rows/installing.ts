import { deepEqual, equal, match } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { pause } from '../../cluster/processes.ts';
import { scratchFolder } from '../../compatibility/releases.ts';
import { chart } from '../cluster.ts';
import { bookie, lines, roles, seconds, testValues, type World } from '../world.ts';

/** All pods become ready, nothing was restarted, and the command that the notes print publishes. */
export async function install(world: World): Promise<string> {
  const { cluster } = world;
  const beganMs = performance.now();
  await cluster.install({});
  await world.until('all pods are ready', 300_000, () => world.isRolledOut());
  const readyAfter = seconds(beganMs);
  await noRestarts(world);
  await world.daybook('produce', 'my-topic', '-m', 'hello');
  const publishedAfter = seconds(beganMs);
  deepEqual(await world.protections(), { bookies: true, metadata: true });
  return `ready after ${readyAfter}, first message after ${publishedAfter}`;
}

/** Everybody waits for a ZooKeeper that is a minute late, says so, and is not restarted for it. */
export async function lateZooKeeper(world: World): Promise<string> {
  const { cluster } = world;
  // A claim that cannot be bound keeps ZooKeeper pending.
  const spec = { storageClassName: 'missing', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data-daybook-zookeeper-0' }, spec };
  await cluster.submit(JSON.stringify(claim), 'create');
  await cluster.install({});
  await pause(60_000);
  const [pod] = await cluster.pods('bookie');
  const ask = "fetch('http://127.0.0.1:8000/readyz').then(async (answer) => console.log(answer.status, await answer.text()))";
  const answer = await cluster.exec(pod?.name ?? '', ['node', '-e', ask]);
  if (!/^503 .*zookeeper/.test(answer)) throw new Error(`/readyz does not name what is missing: ${answer}`);
  await cluster.deleteClaims(['daybook-zookeeper-0']);
  await world.until('all pods are ready', 120_000, () => world.isRolledOut());
  await noRestarts(world);
  return `meanwhile /readyz said: ${answer.trim()}`;
}

async function noRestarts({ cluster }: World): Promise<void> {
  const restarted = (await Promise.all(roles.map((role) => cluster.pods(role)))).flat().filter(({ restarts }) => restarts > 0);
  if (restarted.length > 0) throw new Error(`restarted: ${restarted.map(({ name }) => name)}`);
}

export async function reinstall(world: World): Promise<string> {
  await world.uninstall();
  const beganMs = performance.now();
  await world.cluster.install(world.values);
  await world.recovered(await world.cluster.replicas('bookie'));
  const backAfter = seconds(beganMs);
  return `all there again after ${backAfter}`;
}

/** Covers the documented volume expansion, and a reinstall. */
export async function rememberedCount(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.scale('bookie', 5);
  await world.serving(5);
  await world.load.store({ ledgers: 8, megabytes: 1 });
  await cluster.kubectl('delete', 'statefulset', 'daybook-bookie', '--cascade=orphan');
  await cluster.upgrade({ 'bookie.persistence.size': '9Gi' });
  equal(await cluster.replicas('bookie'), 5);
  await world.serving(5);
  await world.uninstall();
  await cluster.install(world.values);
  equal(await cluster.replicas('bookie'), 5);
  await world.recovered(5);
  return 'five bookies after both, with bookie.replicas=3';
}

/** With three replicas, the third bookie can never finish draining. */
export async function uninstallWhileDraining(world: World): Promise<string> {
  await world.cluster.scale('bookie', 2);
  await world.until('the bookie drains', 60_000, async () => (await world.members()).get(bookie(2))?.state === 'leaving');
  const beganMs = performance.now();
  await world.uninstall();
  const goneAfter = seconds(beganMs);
  await world.cluster.install(world.values);
  await world.recovered(await world.cluster.replicas('bookie'));
  return `all pods gone after ${goneAfter}`;
}

export async function overriddenVariable(world: World): Promise<string> {
  await world.cluster.install({ ...testValues, 'extraEnv[0].name': 'DAYBOOK_LOG_FORMAT', 'extraEnv[0].value': 'text' });
  await world.serving(3);
  for (const pod of [bookie(0), 'deployment/daybook-broker', 'deployment/daybook-autorecovery']) {
    equal(await world.cluster.exec(pod, ['printenv', 'DAYBOOK_LOG_FORMAT']), 'text\n');
  }
  await world.whole();
  await world.clear();
  return 'all three roles have the new value';
}

/** As GitOps tools do. The second time, the key job runs again and the broker restarts. */
export async function appliedTwice(world: World): Promise<string> {
  const { cluster } = world;
  const keys = new Set<string>();
  let manifest = '';
  for (const cpu of ['30m', '31m']) {
    manifest = await cluster.helm(['template', 'daybook', chart, '--skip-tests'], { ...testValues, 'broker.resources.requests.cpu': cpu });
    await cluster.submit(manifest, 'apply');
    await cluster.kubectl('wait', 'jobs', '--all', '--for=condition=Complete', '--timeout=180s');
    await world.serving(3);
    await world.whole();
    keys.add(await cluster.kubectl('get', 'secret', 'daybook-keys', 'daybook-cluster', '--output=jsonpath={.items[*].data}'));
    await cluster.kubectl('delete', 'jobs', '--all');
  }
  equal(keys.size, 1);
  deepEqual(await world.protections(), { bookies: true, metadata: true });
  await world.finish();
  await cluster.submit(manifest, 'delete', '--ignore-not-found');
  await world.clear();
  return 'the keys are unchanged, and the first token works on the new broker';
}

/** The loopback address stands in for the pod's, so that this also runs on IPv4 clusters. */
export async function ipv6Broker(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.kubectl('set', 'env', 'deployment/daybook-broker', 'POD_IP=::1');
  await world.recovered(3);
  match(await cluster.kubectl('logs', 'deployment/daybook-broker'), /\[::1\]:8080/);
  await world.daybook('produce', 'over-ipv6', '-m', 'hello', '-u', 'http://[::1]:8080');
  await world.daybook('admin', 'brokers', 'health', '-u', 'http://[::1]:8080');
  await world.clear();
  return 'it advertises and serves [::1]:8080';
}

export async function servicePorts({ cluster }: World): Promise<string> {
  await cluster.helm(['test', 'daybook']);
  await cluster.exec(bookie(0), ['bash', '-c', 'exec 3<>/dev/tcp/daybook-broker/6650']);
  return 'the Service accepts connections on both ports';
}

/** The namespace enforces the standard `restricted`. */
export async function restricted(world: World): Promise<string> {
  const counts = await Promise.all(roles.map(async (role) => `${(await world.cluster.pods(role)).length} ${role}`));
  return `admitted: ${counts.join(', ')}`;
}

/** Two processes that take the same name for their own would write over each other. */
export async function missingAddress(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.install({ ...world.values, 'broker.config.advertisedAddress': '$(NOT_THERE):8080' });
  const refusal = await world.until('the new broker refuses to start', 60_000, async () => {
    for (const { name, restarts } of await cluster.pods('broker'))
      if (restarts > 0) return lines(await cluster.log(name)).find((line) => line.includes('HOST:PORT'));
    return undefined;
  });
  await world.settle(3);
  return `it said: ${refusal.slice(0, 300)}`;
}

/** Bookies are reached by IP address, while their certificate covers only their names. Also starts a new ensemble. */
export async function encrypted(world: World): Promise<string> {
  const { cluster } = world;
  const folder = scratchFolder();
  const names = `subjectAltName=DNS:*.daybook-bookie.${cluster.namespace}.svc`;
  const request = `req -x509 -newkey rsa:2048 -nodes -subj /CN=daybook -addext ${names} -keyout tls.key -out tls.crt`;
  execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'pipe' });
  await cluster.kubectl('create', 'secret', 'generic', 'certificates', `--from-file=${folder}`, `--from-file=ca.crt=${folder}/tls.crt`);
  await cluster.install({ 'tls.existingSecret': 'certificates', 'zookeeper.replicas': 3 });
  await world.serving(3);
  await world.load.store({ ledgers: 2, megabytes: 1 });
  await world.clear();
  return 'all messages were read back';
}
