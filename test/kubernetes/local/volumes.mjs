// Volume provisioner of the local cluster: one directory per claim. Runs in the cluster's state directory.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { request } from 'node:https';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';

const host = process.argv[2];
const tls = { ca: readFileSync('pki/ca.crt'), cert: readFileSync('pki/admin.crt'), key: readFileSync('pki/admin.key') };
const call = (method, path, body) =>
  new Promise((done, fail) =>
    request(
      { host, port: 6443, method, path, ...tls, headers: { 'content-type': `application/${method === 'PATCH' ? 'merge-patch+' : ''}json` } },
      done,
    )
      .on('error', fail)
      .end(body && JSON.stringify(body)),
  );

/** Returns a function that lists the objects of one kind as they are now. */
function watch(path) {
  let known = new Map();
  void (async () => {
    for (; ; await pause(500)) {
      try {
        const { items, metadata } = await json(await call('GET', path));
        known = new Map(items.map((item) => [item.metadata.uid, item]));
        for await (const line of createInterface({ input: await call('GET', `${path}?watch=1&resourceVersion=${metadata.resourceVersion}`) })) {
          const { type, object } = JSON.parse(line);
          if (type === 'DELETED') known.delete(object.metadata.uid);
          else if (type !== 'ERROR') known.set(object.metadata.uid, object);
        }
      } catch (error) {
        console.log(path, String(error));
      }
    }
  })();
  return () => [...known.values()];
}
const claims = watch('/api/v1/persistentvolumeclaims');
const volumes = watch('/api/v1/persistentvolumes');

// A new volume belongs to root and has lost+found, as a new disk does; `local`, so that the kubelet applies fsGroup.
const provisioner = 'daybook.test/folders';

/** Only the class `sized` enforces sizes. Its volumes are in memory, and count toward the limit of the pod that writes them. */
function limit(volume, { storageClassName, resources }, options = '') {
  if (storageClassName !== 'sized') return;
  execFileSync('mount', ['-t', 'tmpfs', '-o', `${options}size=${resources.requests.storage.replace(/i$/, '')}`, 'volume', `volumes/${volume}`]);
}

async function provide() {
  for (const {
    metadata: { name, namespace, uid, annotations = {} },
    spec,
  } of claims()) {
    const volume = `pvc-${uid}`;
    if (
      annotations['volume.kubernetes.io/storage-provisioner'] !== provisioner ||
      spec.volumeName ||
      volumes().some(({ metadata }) => metadata.name === volume)
    )
      continue;
    if (mkdirSync(`volumes/${volume}`, { recursive: true }) !== undefined) limit(volume, spec, 'mode=755,');
    mkdirSync(`volumes/${volume}/lost+found`, { recursive: true });
    const node = annotations['volume.kubernetes.io/selected-node'];
    await json(
      await call('POST', '/api/v1/persistentvolumes', {
        metadata: { name: volume, annotations: { 'pv.kubernetes.io/provisioned-by': provisioner } },
        spec: {
          capacity: spec.resources.requests,
          accessModes: spec.accessModes,
          storageClassName: spec.storageClassName,
          persistentVolumeReclaimPolicy: 'Delete',
          claimRef: { name, namespace, uid },
          local: { path: resolve('volumes', volume) },
          nodeAffinity: {
            required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] }] },
          },
        },
      }),
    );
  }
}

async function expand() {
  for (const { metadata, spec, status } of claims()) {
    const capacity = spec.resources.requests;
    if (status.phase !== 'Bound' || status.capacity.storage === capacity.storage) continue;
    limit(spec.volumeName, spec, 'remount,');
    const claim = `/api/v1/namespaces/${metadata.namespace}/persistentvolumeclaims/${metadata.name}`;
    await json(await call('PATCH', `/api/v1/persistentvolumes/${spec.volumeName}`, { spec: { capacity } }));
    await json(await call('PATCH', `${claim}/status`, { status: { capacity } }));
  }
}

async function reclaim() {
  for (const { metadata, spec, status } of volumes()) {
    if (
      status.phase !== 'Released' ||
      spec.persistentVolumeReclaimPolicy !== 'Delete' ||
      metadata.annotations?.['pv.kubernetes.io/provisioned-by'] !== provisioner
    )
      continue;
    if (spec.storageClassName === 'sized') spawnSync('umount', ['--lazy', `volumes/${metadata.name}`]);
    rmSync(`volumes/${metadata.name}`, { recursive: true, force: true });
    await json(await call('DELETE', `/api/v1/persistentvolumes/${metadata.name}`));
  }
}

for (; ; await pause(500)) for (const step of [provide, expand, reclaim]) await step().catch((error) => console.log(String(error)));
