import type { Logger } from '@daybook/runtime';
import { type ApiFailure, type KubernetesOptions, kubernetesApi, withRetries } from '../common/kubernetes-api.ts';

/** `zone` is undefined if the node has none. */
export interface PodZone {
  readonly zone: string | undefined;
}

interface EndpointSlices {
  items: { endpoints?: { zone?: string; addresses: string[]; targetRef?: { name?: string } }[] | null }[];
}

/**
 * The zone of this pod's node; undefined if it is unknown. Kubernetes 1.35 copies it to the pod's labels, which the chart passes as `POD_ZONE`.
 * Earlier versions publish it in the endpoints of the Service `POD_SERVICE`, and reading those needs no permission outside the namespace.
 */
export async function podZone(options: KubernetesOptions & { logger: Pick<Logger, 'info' | 'warn'> }): Promise<PodZone | undefined> {
  const { POD_ZONE: given, POD_SERVICE: service, POD_NAME: podName, POD_IP: podIp = '' } = options.environment;
  if (given) return { zone: given };
  const api = kubernetesApi(options);
  if (!service || api === undefined) return undefined;
  const path = `endpointslices?labelSelector=${encodeURIComponent(`kubernetes.io/service-name=${service}`)}`;
  const result = await withRetries(options.clock, async (): Promise<PodZone | ApiFailure> => {
    const slices = await api<EndpointSlices>({ group: 'discovery.k8s.io/v1', path, needs: '"list" on EndpointSlices' });
    if ('why' in slices) return slices;
    // An earlier pod of the same name may still be listed, with another node's zone.
    const endpoints = slices.object.items.flatMap(({ endpoints }) => endpoints ?? []);
    const own = endpoints.find(({ targetRef, addresses }) => targetRef?.name === podName && addresses.includes(podIp));
    return own === undefined ? { why: `the Service ${service} does not list this pod` } : { zone: own.zone };
  });
  if ('why' in result) options.logger.warn({ why: result.why }, "cannot determine this pod's zone");
  else options.logger.info({ zone: result.zone }, result.zone === undefined ? "this pod's node has no zone" : "found this pod's zone");
  return 'why' in result ? undefined : result;
}
