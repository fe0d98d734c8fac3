import t from 'tap';
import { adaptToIpv6, podIpBehind } from './pod-network.ts';

const pod = (ip: string) => ({ POD_NAME: 'b-0', POD_IP: ip, DAYBOOK_HOST: '0.0.0.0', DAYBOOK_ADVERTISED_ADDRESS: `${ip}:8080` });

t.test('an IPv6 pod listens on IPv6 and advertises a bracketed address', async (t) => {
  t.has(adaptToIpv6(pod('fd00::1')), { DAYBOOK_HOST: '::', DAYBOOK_ADVERTISED_ADDRESS: '[fd00::1]:8080' });
  const explicit = { ...pod('fd00::1'), DAYBOOK_HOST: '127.0.0.1', DAYBOOK_ADVERTISED_ADDRESS: '[fd00::2]:1' };
  for (const unchanged of [pod('10.0.0.1'), explicit, {}]) t.strictSame(adaptToIpv6(unchanged), unchanged);
});

t.test("only the pod's own DNS name stands for its IP address", async (t) => {
  for (const own of ['b-0.b.ns.svc:3181', 'b-0.b.ns.svc.cluster.local:3181']) t.equal(podIpBehind(own, pod('10.0.0.1')), '10.0.0.1');
  for (const other of ['b-0.example.com:3181', 'b-0.ns.svc:3181', 'b-1.b.ns.svc:3181']) t.equal(podIpBehind(other, pod('10.0.0.1')), undefined);
  t.equal(podIpBehind('b-0.b.ns.svc:3181', { POD_NAME: 'b-0' }), undefined);
});
