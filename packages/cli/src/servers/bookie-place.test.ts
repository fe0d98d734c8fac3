import t, { type Test } from 'tap';
import { mockApiServer, quickClock } from '../testing/api-server.ts';
import { kubernetesPlace } from './bookie-place.ts';

/** An API server that knows one StatefulSet. */
async function apiServer(t: Test, answers: (call: number) => { status: number; set?: object; retryAfter?: string } | undefined) {
  let calls = 0;
  const options = await mockApiServer(t, ({ url }) => {
    const answer = answers(++calls);
    return (
      answer && { ...answer, object: answer.set, ...(url !== '/apis/apps/v1/namespaces/messages/statefulsets/daybook-bookie' && { status: 404 }) }
    );
  });
  const place = (podName: string, clock = quickClock()) =>
    kubernetesPlace({ ...options, environment: { ...options.environment, POD_NAME: podName }, clock });
  return { place, calls: () => calls };
}

const set = (replicas: number | undefined, more: object = {}) => ({ metadata: {}, spec: { replicas, ...more } });

t.test('place of a bookie: what the set says → wanted, or scaled away', async (t) => {
  const cases: [string, object, 'wanted' | 'unwanted'][] = [
    ['daybook-bookie-2', set(3), 'wanted'],
    ['daybook-bookie-3', set(3), 'unwanted'],
    ['daybook-bookie-0', set(undefined), 'wanted'],
    ['daybook-bookie-1', set(undefined), 'unwanted'],
    ['daybook-bookie-4', set(0), 'wanted'],
    ['daybook-bookie-12', set(3, { ordinals: { start: 10 } }), 'wanted'],
    ['daybook-bookie-13', set(3, { ordinals: { start: 10 } }), 'unwanted'],
    ['daybook-bookie-4', { ...set(3), metadata: { deletionTimestamp: '2026-12-17T10:00:00Z' } }, 'absent'],
  ];
  for (const [pod, found, expected] of cases) {
    const { place } = await apiServer(t, () => ({ status: 200, set: found }));
    t.same(await place(pod)?.ask(), { is: expected }, `${pod} of ${JSON.stringify(found)}`);
  }
  const { place } = await apiServer(t, () => ({ status: 404 }));
  t.same(await place('daybook-bookie-3')?.ask(), { is: 'absent' }, 'the set is gone');
});

t.test('place of a bookie: an API server that fails for a moment → asked again; forbidden, or silent → not known, with the reason', async (t) => {
  const busy = await apiServer(t, (call) => (call === 1 ? undefined : { status: call === 2 ? 500 : 200, set: set(3) }));
  t.same(await busy.place('daybook-bookie-3')?.ask(), { is: 'unwanted' });
  t.equal(busy.calls(), 3);
  const forbidden = await apiServer(t, () => ({ status: 403 }));
  t.match(await forbidden.place('daybook-bookie-3')?.ask(), { is: 'unknown', why: /403.*service account/, isDenied: true });
  const silent = await apiServer(t, () => undefined);
  t.match(await silent.place('daybook-bookie-3')?.ask(), { is: 'unknown', why: /is unreachable/ });
});

t.test('place of a bookie: no Kubernetes, no account, or no name of a set → nobody is asked', async (t) => {
  const folder = t.testdir({});
  const clock = quickClock();
  t.equal(kubernetesPlace({ environment: {}, clock, folder }), undefined);
  t.equal(kubernetesPlace({ environment: { KUBERNETES_SERVICE_HOST: '127.0.0.1', POD_NAME: 'b-1' }, clock, folder }), undefined);
  const { place } = await apiServer(t, () => ({ status: 200, set: set(1) }));
  t.equal(place('bookie'), undefined);
});

t.test('place of a bookie: 429 → waits for Retry-After, and does not blame permissions', async (t) => {
  const clock = quickClock();
  const once = await apiServer(t, (call) => (call === 1 ? { status: 429, retryAfter: '30' } : { status: 200, set: set(3) }));
  t.same(await once.place('daybook-bookie-3', clock)?.ask(), { is: 'unwanted' });
  t.equal(clock.monoMs(), 30_000);
  const always = await apiServer(t, () => ({ status: 429, retryAfter: '3600' }));
  t.match(await always.place('daybook-bookie-3')?.ask(), { is: 'unknown', why: /429: it is throttling requests$/, isDenied: false });
  t.equal(always.calls(), 1);
});
