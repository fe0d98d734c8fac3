import { get } from 'node:http';
import type { ToBrokers } from '../../common/contract/broker.js';

const timeoutMs = 5_000;
const levelByStatus: Readonly<Record<number, number>> = { 404: 1, 200: 2 };

/** Releases 0.1.0 and 0.2.0 write the same registration. Only the latter serves `/`, which needs no token. */
export function probeFeatureLevel(brokerId: string, toBrokers: ToBrokers): Promise<number | 'not listening' | 'unknown'> {
  return new Promise((resolve) => {
    const call = get(`http://${brokerId}/`, { agent: false, ...toBrokers, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      resolve(levelByStatus[response.statusCode ?? 0] ?? 'unknown');
      response.destroy();
    });
    call.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED' ? 'not listening' : 'unknown'));
  });
}
