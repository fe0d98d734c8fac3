import { createHash, createPublicKey, type KeyObject } from 'node:crypto';
import { keyText, normalizePem } from '@daybook/runtime/text';
import { authConfigErrors } from '../../common/contract/auth-errors.ts';
import type { TokenKeySettings } from '../../common/contract/gate.ts';

/** A key with the algorithms that are taken with it: no token chooses how it is checked. */
export interface TokenKey {
  readonly key: KeyObject | Uint8Array;
  readonly algorithms: readonly string[];
  /** Identifies one of the cluster's own keys when the keys are replaced. */
  readonly id?: string;
}

/** With fewer, secrets can be guessed (RFC 7518 section 3.2). */
const secretBytesMin = 32;
const rsaBitsMin = 2048;

/** `AUTH_CONFIG_NO_KEY`, `AUTH_CONFIG_BAD_KEY`. */
export function tokenKeys(
  { tokenSecretKey, tokenPublicKey, tokenPublicAlg }: TokenKeySettings,
  { isNeeded }: { readonly isNeeded: boolean },
): readonly TokenKey[] {
  const keys = [...listed(tokenSecretKey).flatMap(secretKeys), ...listed(tokenPublicKey).map((one) => publicKey(one, tokenPublicAlg))];
  if (keys.length === 0 && isNeeded) throw authConfigErrors.NO_KEY();
  return keys.map((one) => ({ ...one, id: digestOf(one) }));
}

/** A setting holds one key, or several `data:` URLs with commas between them. */
function listed(setting: string | undefined): string[] {
  return setting ? setting.split(/,\s*(?=data:)/) : [];
}

function digestOf({ key }: TokenKey): string {
  const bytes = key instanceof Uint8Array ? key : key.export({ format: 'der', type: 'spki' });
  return createHash('sha256').update(bytes).digest('base64');
}

/** For errors. A key that a file pattern has matched carries its file's name. */
function nameOf(setting: string, value: string): string {
  const file = /^data:;file=([^;]+);/.exec(value)?.[1];
  return file === undefined ? setting : `${setting} (${file})`;
}

/** The exact bytes, as in Pulsar. For a text key also the text alone, so that saving its file in an editor locks nobody out. */
function secretKeys(setting: string): TokenKey[] {
  const bytes = keyBytes('tokenSecretKey', setting);
  checkSecret(nameOf('tokenSecretKey', setting), bytes);
  const text = Buffer.from(keyText(bytes)?.trim() ?? '');
  const spellings = text.length < secretBytesMin || text.equals(bytes) ? [bytes] : [bytes, text];
  return spellings.map((key) => ({ key, algorithms: ['HS256', 'HS384', 'HS512'] }));
}

/** `AUTH_CONFIG_BAD_KEY` for one that is too short. */
export function checkSecret(name: string, { length }: Uint8Array): void {
  if (length < secretBytesMin) throw authConfigErrors.BAD_KEY(name, `it has ${length} bytes, and must have ${secretBytesMin} or more`);
}

/** `AUTH_CONFIG_BAD_KEY`. */
export function publicKey(setting: string, asked: string | undefined): TokenKey {
  const bytes = keyBytes('tokenPublicKey', setting);
  const name = nameOf('tokenPublicKey', setting);
  let key: KeyObject;
  try {
    const text = keyText(bytes);
    key = text?.includes('-----BEGIN')
      ? createPublicKey(normalizePem(text, 'tokenPublicKey'))
      : createPublicKey({ key: text === undefined ? bytes : Buffer.from(text, 'base64'), format: 'der', type: 'spki' });
  } catch (error) {
    throw authConfigErrors.BAD_KEY(name, 'it is not a public key in DER (SubjectPublicKeyInfo) or PEM', { cause: error });
  }
  const fitting = algorithmsOf(key);
  if (fitting.length === 0) throw authConfigErrors.BAD_KEY(name, `use an RSA key of ${rsaBitsMin} bits or more, an EC key, or Ed25519`);
  if (asked !== undefined && !fitting.includes(asked)) {
    throw authConfigErrors.BAD_KEY(name, `tokenPublicAlg is ${asked}, and the key is for ${fitting.join(', ')}`);
  }
  return { key, algorithms: asked === undefined ? fitting : [asked] };
}

function algorithmsOf({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): readonly string[] {
  const curves: Readonly<Record<string, string>> = { prime256v1: 'ES256', secp384r1: 'ES384', secp521r1: 'ES512' };
  const ofCurve = curves[asymmetricKeyDetails?.namedCurve ?? ''];
  if (asymmetricKeyType === 'ec') return ofCurve === undefined ? [] : [ofCurve];
  if (asymmetricKeyType === 'ed25519') return ['EdDSA', 'Ed25519'];
  const isStrongRsa = asymmetricKeyType === 'rsa' && (asymmetricKeyDetails?.modulusLength ?? 0) >= rsaBitsMin;
  return isStrongRsa ? ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'] : [];
}

/** `data:;base64,...`, or the base64 alone. Files are read before: this is no place for them. */
function keyBytes(setting: string, value: string): Buffer {
  if (value.includes('-----BEGIN') && setting === 'tokenPublicKey') return Buffer.from(value);
  const text = (/^data:[^,]*;base64,(.*)$/s.exec(value)?.[1] ?? value).trim().replaceAll(/\s*\n\s*/g, '');
  if (!/^[\w+/-]+={0,2}$/.test(text))
    throw authConfigErrors.BAD_KEY(nameOf(setting, value), 'expected file:///PATH, data:;base64,... or plain base64');
  return Buffer.from(text, 'base64');
}

/** Authentication needs a token key unless another method is configured. */
export function needsTokenKey(config: {
  openIDAllowedTokenIssuers: readonly string[];
  basicAuthConf?: string | undefined;
  tlsTrustCertsFilePath?: string | undefined;
}): boolean {
  return config.openIDAllowedTokenIssuers.length === 0 && config.basicAuthConf === undefined && config.tlsTrustCertsFilePath === undefined;
}
