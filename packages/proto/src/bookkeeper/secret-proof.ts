import { createHmac, timingSafeEqual } from 'node:crypto';

/** The authentication plugin with which a client proves that it has the `clusterSecret`. */
export const secretPluginName = 'daybook-secret';

/** The answer to a bookie's challenge. No bookie id contains "/", so no challenge yields a proof that gRPC accepts. */
export function secretProof(secret: string, challenge: Uint8Array): Buffer {
  return createHmac('sha256', secret).update(`${secretPluginName}/`).update(challenge).digest();
}

export function isSecretProof(given: Uint8Array, secret: string, challenge: Uint8Array): boolean {
  const expected = secretProof(secret, challenge);
  return given.length === expected.length && timingSafeEqual(given, expected);
}
