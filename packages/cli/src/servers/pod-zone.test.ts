import { silentLogger } from '@daybook/runtime';
import t from 'tap';
import { mockApiServer } from '../testing/api-server.ts';
import { podZone } from './pod-zone.ts';

const endpoint = (name: string, address: string, zone?: string) => ({ targetRef: { name }, addresses: [address], zone });
const listing = (...endpoints: object[]) => ({ status: 200, object: { items: [{ endpoints: null }, { endpoints }] } });
const predecessor = endpoint('bookie-1', '10.0.0.9', 'old');

t.test('pod zone: what the endpoints say over time → the zone of this very pod, none, or unknown', async (t) => {
  const cases = [
    [
      'listed late',
      [listing(predecessor), undefined, listing(endpoint('bookie-0', '10.0.0.1', 'a'), endpoint('bookie-1', '10.0.0.2', 'b'))],
      {},
      { zone: 'b' },
    ],
    ['a node without a zone', [listing(endpoint('bookie-1', '10.0.0.2'))], {}, { zone: undefined }],
    ['never listed', [listing(predecessor)], {}, undefined],
    ['denied', [{ status: 403 }], {}, undefined],
    ['the pod has the label', [{ status: 403 }], { POD_ZONE: 'c' }, { zone: 'c' }],
    ['an empty label', [listing(endpoint('bookie-1', '10.0.0.2', 'b'))], { POD_ZONE: '' }, { zone: 'b' }],
    ['switched off', [listing(endpoint('bookie-1', '10.0.0.2', 'b'))], { POD_SERVICE: undefined }, undefined],
  ];
  for (const [name, answers, variables, expected] of cases) {
    const path = '/apis/discovery.k8s.io/v1/namespaces/messages/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dbookie';
    const options = await mockApiServer(t, ({ url }) => (url !== path ? { status: 404 } : answers.length > 1 ? answers.shift() : answers[0]));
    const environment = { ...options.environment, POD_NAME: 'bookie-1', POD_IP: '10.0.0.2', POD_SERVICE: 'bookie', ...variables };
    t.strictSame(await podZone({ ...options, environment, logger: silentLogger }), expected, name);
  }
});
