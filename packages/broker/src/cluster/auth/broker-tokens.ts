import { metadataErrors, paths } from '@daybook/metadata';
import { rareWarnings } from '@daybook/runtime/real';
import type { BrokerContext } from '../../common/broker-context.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity } from '../../common/contract/gate.ts';
import { createRecord, readRecord } from '../policies/records.ts';
import { readClaims } from './tokens.ts';

const claim = 'daybook-broker';
/** Long enough for clocks that differ; connections outlive it. */
const lifeS = 60;

/**
 * By these brokers know each other when one calls another for itself, or for a client whose certificate it has seen. The key is in the metadata, where the first of them puts it: whoever can read that could do all
 * that a broker does anyway.
 */
export class BrokerTokens {
  readonly #parts: BrokerContext;
  readonly #warn: (peer: string, text: string) => void;
  #key: Promise<Uint8Array> | undefined;

  constructor(parts: BrokerContext) {
    this.#parts = parts;
    this.#warn = rareWarnings(parts);
  }

  async make(client: Identity | undefined): Promise<string> {
    const { clock, brokerId } = this.#parts;
    const { SignJWT } = await import('jose');
    const exp = Math.ceil(clock.wallMs() / 1000) + lifeS;
    return new SignJWT({ [claim]: brokerId, client: client && { role: client.role, expiresAtMs: client.expiresAtMs }, exp })
      .setProtectedHeader({ alg: 'HS256', typ: claim })
      .sign(await this.#readKey());
  }

  /** Whether a token says that a broker made it. That is only a hint where to look: {@link read} finds out. */
  static isOne(token: string): boolean {
    return token.startsWith(header);
  }

  /** `AUTH_REFUSED`. */
  async read(token: string): Promise<Identity> {
    const keys = [{ key: await this.#readKey(), algorithms: ['HS256'] }];
    const { clock } = this.#parts;
    const { client, exp = 0, [claim]: peer } = await readClaims(token, { clock, keys, clockSkewMs: Number.MAX_SAFE_INTEGER });
    const ageS = Math.floor(clock.wallMs() / 1000) - (exp - lifeS);
    if (ageS >= 2 * lifeS) {
      const reason = `the token of broker ${peer} is ${ageS} s old by this broker's clock: synchronize the brokers' clocks with NTP`;
      this.#warn(String(peer), "refusing another broker's expired tokens: synchronize the brokers' clocks with NTP");
      throw authErrors.REFUSED(reason);
    }
    return client === undefined ? { role: undefined, isBroker: true } : (client as Identity);
  }

  #readKey(): Promise<Uint8Array> {
    this.#key ??= this.#findKey().catch((error: unknown) => {
      this.#key = undefined;
      throw error;
    });
    return this.#key;
  }

  async #findKey(): Promise<Uint8Array> {
    const { store, random } = this.#parts;
    const create = () => createRecord(store, paths.brokerKey, { key: Buffer.from(random.bytes(32)).toString('base64') });
    const found = (await readRecord(store, paths.brokerKey)) ?? (await create().then(() => readRecord(store, paths.brokerKey)));
    if (typeof found?.record.key !== 'string') throw metadataErrors.CORRUPT(paths.brokerKey, 'it contains no key');
    return Buffer.from(found.record.key, 'base64');
  }
}

const header = `${Buffer.from(JSON.stringify({ alg: 'HS256', typ: claim })).toString('base64url')}.`;
