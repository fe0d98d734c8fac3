// Volume provisioner of the local cluster: one directory per claim. Runs in the cluster's state directory.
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
    request({ host, port: 6443, method, path, ...tls, headers: { 'content-type': 'application/json' } }, done)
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

// A new volume belongs to root and has lost+found, as a new disk does; `local`, so that the kubelet applies fsGroup. Sizes are not enforced.
const provisioner = 'daybook.test/folders';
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
    mkdirSync(`volumes/${volume}/lost+found`, { recursive: true });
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
            required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['node1'] }] }] },
          },
        },
      }),
    );
  }
  for (const { metadata, spec, status } of volumes()) {
    if (
      status.phase !== 'Released' ||
      spec.persistentVolumeReclaimPolicy !== 'Delete' ||
      metadata.annotations?.['pv.kubernetes.io/provisioned-by'] !== provisioner
    )
      continue;
    rmSync(`volumes/${metadata.name}`, { recursive: true, force: true });
    await json(await call('DELETE', `/api/v1/persistentvolumes/${metadata.name}`));
  }
}
for (; ; await pause(500)) await provide().catch((error) => console.log(String(error)));
