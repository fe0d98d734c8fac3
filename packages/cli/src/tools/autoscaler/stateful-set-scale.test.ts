import t from 'tap';
import { kubernetesApi } from '../../common/kubernetes-api.ts';
import { mockApiServer } from '../../testing/api-server.ts';
import { statefulSetScale } from './stateful-set-scale.ts';

t.test('an API server with an IPv6 address → its certificate is checked by name', async (t) => {
  const options = await mockApiServer(t, () => ({ status: 200, object: { metadata: {}, spec: { replicas: 3 } } }));
  const environment = { ...options.environment, KUBERNETES_SERVICE_HOST: '::ffff:127.0.0.1' };
  t.match(await statefulSetScale(kubernetesApi({ ...options, environment }), 'set')(), { replicas: 3 });
});

t.test('scale: somebody else scales between the read and the write → the write fails instead of undoing that', async (t) => {
  let scale = { metadata: { resourceVersion: '1' }, spec: {} };
  const options = await mockApiServer(t, ({ method, url, body }) => {
    if (url !== '/apis/apps/v1/namespaces/messages/statefulsets/set/scale') return { status: 404 };
    if (method === 'GET') return { status: 200, object: scale };
    const { metadata, spec } = JSON.parse(body);
    if (metadata.resourceVersion !== scale.metadata.resourceVersion) return { status: 409 };
    scale = { metadata: { resourceVersion: '2' }, spec };
    return { status: 200 };
  });
  const read = statefulSetScale(kubernetesApi(options), 'set');
  const first = await read();
  const second = await read();
  t.equal(first.replicas, 0, 'the API server omits a count of 0');
  t.equal(await first.set(6), undefined);
  t.match(await second.set(3), { status: 409 });
  t.equal((await read()).replicas, 6);
});
