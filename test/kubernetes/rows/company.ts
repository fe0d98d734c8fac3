import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { scratchFolder } from '../../compatibility/releases.ts';
import { chart, release } from '../cluster.ts';
import { bookie, lines, type World } from '../world.ts';

const topics = { created: { partitions: 3, subscriptions: { billing: {} } } };
const values = {
  auth: { rotateKeys: true },
  podSecurityContext: { runAsUser: 1_000_680_000, runAsGroup: 0, fsGroup: 1_000_680_000 },
  bookie: { nodeSelector: { 'kubernetes.io/os': 'linux' }, podSecurityContext: { runAsUser: 4321 } },
  broker: {
    replicas: 2,
    tls: { existingSecret: 'clients', service: { type: 'NodePort' } },
    extraVolumes: [{ name: 'company-ca', secret: { secretName: 'clients', items: [{ key: 'tls.crt', path: 'ca.crt' }] } }],
    extraVolumeMounts: [{ name: 'company-ca', mountPath: '/company' }],
    extraEnv: [{ name: 'NODE_EXTRA_CA_CERTS', value: '/company/ca.crt' }],
  },
  apply: {
    tenants: { acme: { namespaces: { orders: { policies: { retention: { retentionTimeInMinutes: 5_256_000, retentionSizeInMB: -1 } }, topics } } } },
  },
};

export async function inCompany(world: World): Promise<string> {
  const { cluster } = world;
  const folder = scratchFolder();
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=daybook -addext subjectAltName=DNS:daybook-broker -keyout tls.key -out tls.crt';
  execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'pipe' });
  await cluster.kubectl('create', 'secret', 'generic', 'clients', `--from-file=${folder}`);
  writeFileSync(`${folder}/values.json`, JSON.stringify(values));
  await cluster.helm(['install', release, chart, `--values=${folder}/values.json`, '--wait', '--wait-for-jobs']);
  await world.serving(3);

  const userOf = async (pod: string): Promise<number> => Number(await cluster.exec(pod, ['id', '-u']));
  deepEqual(
    [await userOf(await cluster.reachablePod('broker')), await userOf('daybook-zookeeper-0'), await userOf(bookie(0))],
    [1_000_680_000, 1_000_680_000, 4321],
  );
  deepEqual(await world.rest('persistent/acme/orders/created/subscriptions'), ['billing']);
  await world.daybook('produce', 'acme/orders/created', '-m', 'encrypted', '--url', 'https://daybook-broker:8443');
  const nodePorts = await cluster.kubectl('get', 'service', 'daybook-broker-tls', '--output=jsonpath={.spec.ports[*].nodePort}');
  equal(nodePorts.split(' ').length, 2);
  for (const port of nodePorts.split(' ').map(Number)) {
    const socket = connect({ host: new URL(cluster.url).hostname, port, servername: 'daybook-broker', ca: readFileSync(`${folder}/tls.crt`) });
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(10_000) });
    socket.destroy();
  }

  const shorter = { 'apply.tenants.acme.namespaces.orders.policies.retention.retentionTimeInMinutes': 1 };
  await rejects(cluster.helm(['upgrade', '--reuse-values', release, chart, '--wait', '--wait-for-jobs', '--timeout=40s'], shorter));
  match(await cluster.kubectl('logs', '--selector=app.kubernetes.io/component=apply', '--container=apply'), /--allow-data-loss/);
  await supersededJob(world);
  await cluster.upgrade({ ...shorter, 'apply.allowDataLoss': 'true' });
  await world.until('the retention is shorter', 60_000, async () => {
    return (await world.rest<{ retentionTimeInMinutes: number }>('namespaces/acme/orders/retention')).retentionTimeInMinutes === 1;
  });
  await rotateKey(world);
  await world.whole();
  await world.clear();
  // Those of the failed upgrades outlive the release.
  await cluster.kubectl('delete', 'jobs', '--all');
  return 'both TLS ports have the certificate, the topics exist, and the key changed without a restart';
}

/** The job of an upgrade that has timed out starts late, and would prune a topic that the next upgrade declares again. */
async function supersededJob(world: World): Promise<void> {
  const { cluster } = world;
  const upgrade = (apply: object, ...flags: string[]): Promise<string> => {
    const file = `${scratchFolder()}/values.json`;
    writeFileSync(file, JSON.stringify({ ...values, apply }));
    return cluster.helm(['upgrade', '--reset-values', release, chart, `--values=${file}`, ...flags]);
  };
  const jobs = async () => lines(await cluster.kubectl('get', 'jobs', '--selector=app.kubernetes.io/component=apply', '--output=name'));
  const before = await jobs();
  await cluster.kubectl('create', 'quota', 'no-pods', '--hard=pods=0');
  await rejects(
    upgrade({ prune: true, tenants: { acme: { namespaces: { orders: { topics: { other: {} } } } } } }, '--wait', '--wait-for-jobs', '--timeout=3s'),
  );
  const [late = ''] = (await jobs()).filter((job) => !before.includes(job));
  await upgrade(values.apply);
  await cluster.kubectl('delete', 'quota', 'no-pods');
  await world.until('the late job fails', 120_000, async () => (await cluster.kubectl('get', late, '--output=jsonpath={.status.failed}')) === '1');
  deepEqual(await world.rest('persistent/acme/orders/created/subscriptions'), ['billing']);
}

async function rotateKey(world: World): Promise<void> {
  const { cluster } = world;
  const brokers = (await cluster.pods('broker')).map(({ name }) => name);
  const change = async (data: Record<string, string | null>): Promise<void> => {
    await cluster.kubectl('patch', 'secret', 'daybook-keys', `--patch=${JSON.stringify({ data })}`);
    // Any change to a pod makes its kubelet refresh the Secret at once.
    await cluster.kubectl('annotate', '--overwrite', 'pods', ...brokers, `refresh=${performance.now()}`);
  };
  const issue = async (): Promise<string> => (await world.daybook('tokens', 'create', 'admin', '--key', '/keys/secret.key')).trim();
  const untilAll = (token: string, status: number): Promise<boolean> =>
    world.until(`every broker responds with ${status}`, 150_000, async () => {
      const script = `fetch('http://127.0.0.1:8080/admin/v2/tenants', { headers: { authorization: 'Bearer ${token}' } }).then(({ status }) => console.log(String(status)))`;
      return (await Promise.all(brokers.map((pod) => cluster.exec(pod, ['node', '--eval', script])))).every((printed) => Number(printed) === status);
    });
  const oldToken = await issue();
  const oldKey = await cluster.kubectl('get', 'secret', 'daybook-keys', '--output=jsonpath={.data.secret\\.key}');
  const newKey = btoa(randomBytes(32).toString('hex'));
  await change({ 'secret.key': newKey, 'secret-old.key': oldKey });
  await world.until(
    'the pod has the new key',
    150_000,
    async () => btoa(await cluster.exec(await cluster.reachablePod('broker'), ['cat', '/keys/secret.key'])) === newKey,
  );
  const newToken = await issue();
  await untilAll(newToken, 200);
  await untilAll(oldToken, 200);
  await change({ 'secret-old.key': null });
  await untilAll(oldToken, 401);
  // An upgrade must not bring the old key back.
  await cluster.upgrade({});
  equal(await cluster.kubectl('get', 'secret', 'daybook-keys', '--output=jsonpath={.data.secret\\.key}'), newKey);
  deepEqual(
    (await cluster.pods('broker')).map(({ name, restarts }) => [name, restarts]),
    brokers.map((name) => [name, 0]),
  );
}
