import { isIP, isIPv6 } from 'node:net';

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * A pod template cannot depend on the IP family. In an IPv6 pod, `$(POD_IP):8080` expands without brackets, and
 * `0.0.0.0` does not cover the pod's address.
 */
export function adaptToIpv6(environment: Environment): Environment {
  const { POD_IP: podIp = '', DAYBOOK_HOST: host, DAYBOOK_ADVERTISED_ADDRESS: address = '' } = environment;
  const [, ip = '', port] = /^(.*):(\d+)$/.exec(address) ?? [];
  return {
    ...environment,
    ...(isIPv6(ip) && { DAYBOOK_ADVERTISED_ADDRESS: `[${ip}]:${port}` }),
    ...(isIPv6(podIp) && host === '0.0.0.0' && { DAYBOOK_HOST: '::' }),
  };
}

/** The pod's IP address if `address` is the pod's own name in cluster DNS. Any other name may point to a proxy. */
export function podIpBehind(address: string, { POD_NAME: podName, POD_IP: podIp = '' }: Environment): string | undefined {
  const [pod, , , zone] = address.split(/[.:]/);
  return pod === podName && zone === 'svc' && isIP(podIp) !== 0 ? podIp : undefined;
}
