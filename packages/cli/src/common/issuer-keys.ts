import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';

/** The text of a new key file. */
export function newIssuerKey(tenant: string, name: string): string {
  const jwk = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' });
  return `${JSON.stringify({ kid: `daybook:${tenant}/${name}`, ...jwk })}\n`;
}

/** The public key of a key file's text, in PEM. */
export function issuerPublicKey(text: string): string {
  return String(createPublicKey(createPrivateKey({ key: JSON.parse(text), format: 'jwk' })).export({ type: 'spki', format: 'pem' }));
}
