import { type HttpResponse, httpRequest } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { BrokerProbes } from '../../common/contract/broker.ts';
import { Refused } from './error-mapping.ts';
import { readRefusal } from './forward.ts';

/** In the response of `/healthz`. */
export const clockHeader = 'x-daybook-clock-ms';

const timeoutMs = 6_000;

/** Each probe opens a new connection, because a pooled one may have been cut silently. */
export function httpProbes({ gate, toBrokers }: Pick<BrokerApi, 'gate' | 'toBrokers'>): BrokerProbes {
  const ask = async (brokerId: string, path: string, token?: string): Promise<{ response: HttpResponse; text: string }> => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const response = await httpRequest(`http://${brokerId}${path}`, { ...toBrokers, headers, signal: AbortSignal.timeout(timeoutMs) });
    const text = response.body.toString();
    if (response.status < 400) return { response, text };
    const { reason, code } = readRefusal(text);
    throw new Refused(response.status, reason, code);
  };
  return {
    liveBrokers: async (brokerId) => JSON.parse((await ask(brokerId, '/admin/v2/brokers', await gate.brokerToken())).text) as string[],
    checkHealth: async (brokerId) => void (await ask(brokerId, '/admin/v2/brokers/health', await gate.brokerToken())),
    async wallMs(brokerId) {
      const wallMs = Number((await ask(brokerId, '/healthz')).response.headers[clockHeader]);
      return Number.isFinite(wallMs) ? wallMs : undefined;
    },
  };
}
