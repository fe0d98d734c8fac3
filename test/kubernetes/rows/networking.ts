import { deepEqual, equal } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { connect as connectSecurely } from 'node:tls';
import { Client } from '@daybook/client';
import { scratchFolder } from '../../compatibility/releases.ts';
import type { Role, Values } from '../cluster.ts';
import { bookie, type World } from '../world.ts';
import { localCluster, productionSpread } from '../zones.ts';

/** Of the local cluster. The tests run there too, so it stands for the world outside the release. */
const controlPlane = '10.97.0.1';
const remoteClusterPort = 6650;
const otherPort = 7000;

export const policyValues: Values = { ...productionSpread, 'networkPolicy.enabled': 'true', 'networkPolicy.apiServerCidrs[0]': `${controlPlane}/32` };

/** The policy closes what it should, while messages flow and a bookie learns from the API server that it was scaled down. */
export async function enforcedPolicy(world: World): Promise<string> {
  const { cluster } = world;
  const servers = [remoteClusterPort, otherPort].map((port) => createServer((socket) => socket.destroy()).listen(port, controlPlane));
  const inward = async (role: Role, port: number): Promise<boolean> => {
    const socket = connect(port, (await cluster.pods(role))[0]?.address ?? '');
    const connected = once(socket, 'connect', { signal: AbortSignal.timeout(5_000) });
    return await connected.then(Boolean, () => false).finally(() => socket.destroy());
  };
  const outward = async (role: Role, port: number): Promise<boolean> => {
    const script = `timeout 5 bash -c 'exec 3<>/dev/tcp/${controlPlane}/${port}' && echo open || echo closed`;
    return (await cluster.exec(await cluster.reachablePod(role), ['bash', '-c', script])).trim() === 'open';
  };
  const paths: Record<string, () => Promise<boolean>> = {
    'to a broker': () => inward('broker', 6650),
    'from a broker to a remote cluster': () => outward('broker', remoteClusterPort),
    'to a bookie': () => inward('bookie', 3181),
    'to ZooKeeper': () => inward('zookeeper', 2181),
    'from a broker elsewhere': () => outward('broker', otherPort),
    'from a bookie to a remote cluster': () => outward('bookie', remoteClusterPort),
  };
  const open = async (): Promise<string[]> =>
    (await Promise.all(Object.entries(paths).map(async ([name, isOpen]) => ((await isOpen()) ? [name] : [])))).flat();
  try {
    deepEqual(await open(), Object.keys(paths));
    await localCluster('enforce');
    await world.until('only the allowed paths are open', 120_000, async () => {
      deepEqual(await open(), Object.keys(paths).slice(0, 2));
      return true;
    });
  } finally {
    for (const server of servers) server.close();
  }
  await cluster.scale('bookie', 3);
  await world.until('the fourth bookie has left', 240_000, async () => (await world.members()).get(bookie(3))?.state === 'left');
  await world.whole();
  return 'two paths stayed open and four were closed, and a bookie was decommissioned';
}

const gateway = `
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: { name: traefik }
spec: { controllerName: traefik.io/gateway-controller }
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { name: edge }
spec:
  gatewayClassName: traefik
  listeners:
    - { name: http, port: 8081, protocol: HTTP }
    - { name: tls, port: 8082, protocol: TLS, tls: { mode: Passthrough } }
`;

/** WebSockets pass the HTTPRoute, and the TLSRoute ends at a broker with its own certificate. */
export async function throughGateway(world: World): Promise<string> {
  const { cluster } = world;
  const folder = scratchFolder();
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=daybook -addext subjectAltName=DNS:pulsar.test -keyout tls.key -out tls.crt';
  execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'pipe' });
  await cluster.kubectl('create', 'secret', 'generic', 'routed', `--from-file=${folder}`);
  await localCluster('gateway');
  await world.until('the gateway is created', 60_000, () => cluster.submit(gateway, 'apply').then(() => true));
  await cluster.upgrade({
    'broker.tls.existingSecret': 'routed',
    'broker.gateway.http.parentRefs[0].name': 'edge',
    'broker.gateway.pulsar.parentRefs[0].name': 'edge',
    'broker.gateway.pulsar.hostnames[0]': 'pulsar.test',
  });
  await world.recovered(3);
  await world.until('the TLSRoute reaches a broker', 60_000, async () => {
    const socket = connectSecurely({ host: '127.0.0.1', port: 8082, servername: 'pulsar.test', ca: readFileSync(`${folder}/tls.crt`) });
    return await once(socket, 'secureConnect', { signal: AbortSignal.timeout(10_000) }).finally(() => socket.destroy());
  });
  const client = new Client({ url: 'http://127.0.0.1:8081', token: await world.token() });
  try {
    await client.admin.put('persistent/public/default/routed/subscription/reader', 'earliest');
    await client.producer('routed').send('hello');
    equal((await client.consumer('routed', 'reader').receive({ timeoutMs: 60_000 }))?.text, 'hello');
  } finally {
    await client.close({ timeoutMs: 1_000 });
  }
  return 'a message passed the HTTPRoute over WebSockets, and the TLSRoute showed the certificate of the brokers';
}
