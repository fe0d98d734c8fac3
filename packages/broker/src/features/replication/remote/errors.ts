import type { ServerError } from '@daybook/proto';
import { defineRequestErrors } from '../../../common/contract/request-errors.ts';

/** A remote Daybook suggests `--token`, which is the wrong option for a call between clusters. */
const withoutClientAdvice = (message: string): string => message.replace(/(Authentication required): send .*/s, '$1');

export const remoteErrors = defineRequestErrors('REMOTE', {
  CLUSTER_INVALID: { status: 412, retry: 'never', text: (cluster: string, why: string) => `The record of cluster ${cluster} cannot be used: ${why}` },
  UNREACHABLE: { status: 503, retry: 'later', text: (address: string, why: string) => `No connection to ${address}: ${why}` },
  REFUSED: {
    status: 503,
    retry: 'later',
    text: (address: string, error: string, message: string) => `${address} responded with ${error}: ${withoutClientAdvice(message)}`,
  },
});

/** Pulsar's error code in a `REMOTE_REFUSED`. */
export function serverErrorOf(error: unknown): ServerError | undefined {
  return remoteErrors.REFUSED.is(error) && typeof error.cause === 'string' ? (error.cause as ServerError) : undefined;
}

export function isQuotaRefusal(error: unknown): boolean {
  return serverErrorOf(error)?.startsWith('ProducerBlockedQuota') === true;
}

/** The HTTP status in a `REMOTE_REFUSED`. */
export function remoteStatusOf(error: unknown): number | undefined {
  return remoteErrors.REFUSED.is(error) && typeof error.cause === 'number' ? error.cause : undefined;
}

/** The refusals for which Pulsar's protocol has no code of their own. No other decision reads the text of an error. */
const refusalTexts = {
  terminated: /terminated/i,
  scalableTopic: /on the scalable topic/,
  missingNamespace: /(namespace|tenant)\b.* (not found|does not exist)/i,
  // A remote Daybook says this: inbound/authorisation.ts.
  wrongCluster: /Wrong cluster/,
} as const;

export function isRefusalOf(kind: keyof typeof refusalTexts, error: Error): boolean {
  return refusalTexts[kind].test(error.message);
}
