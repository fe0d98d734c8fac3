import { createHmac, timingSafeEqual } from 'node:crypto';
import type { BookieIdentity } from './identity.ts';

/** The gRPC header that has it. */
export const clusterProofHeader = 'daybook-proof';

/** What somebody who has the cluster's secret shows to one bookie. It does not tell the secret, and opens no other bookie. */
export function clusterProof(secret: string, { bookieId, incarnation }: BookieIdentity): string {
  return createHmac('sha256', secret).update(`${bookieId} ${incarnation}`).digest('base64url');
}

export function isClusterProof(shown: string, secret: string, identity: BookieIdentity): boolean {
  const given = Buffer.from(shown);
  const expected = Buffer.from(clusterProof(secret, identity));
  return given.length === expected.length && timingSafeEqual(given, expected);
}
