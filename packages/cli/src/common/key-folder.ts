import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { UserClaim } from '@daybook/broker/internal';
import { makeToken } from '@daybook/broker/tokens';
import { privateFileMode, privateFolderMode } from '@daybook/runtime/internal';
import { cliErrors } from './errors.ts';
import { readKeyFile } from './key-files.ts';

/** Generated keys and credentials. A file that exists is never replaced. */
export class KeyFolder {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  get files(): Readonly<Record<'key' | 'adminToken' | 'settings' | 'clusterSecret' | 'metadataCredentials' | 'metricsToken', string>> {
    const file = (name: string): string => resolve(this.#path, name);
    return {
      key: file('secret.key'),
      adminToken: file('admin.token'),
      settings: file('settings.json'),
      clusterSecret: file('cluster.secret'),
      metadataCredentials: file('metadata.credentials'),
      metricsToken: file('metrics.token'),
    };
  }

  /** A signing key, a superuser's token and the brokers' settings. Resolves to whether the key is new. */
  async createTokenKeys(role: string): Promise<boolean> {
    const { key, adminToken, settings } = this.files;
    if (existsSync(adminToken) && !existsSync(key))
      throw cliErrors.USAGE(`${adminToken} would not match a new key: restore ${key}, or delete the token`);
    const isNew = this.#create(key, randomText());
    if (!existsSync(adminToken)) this.#create(adminToken, await newToken(role, readKeyFile(key), undefined));
    const values = { authenticationEnabled: true, superUserRoles: [role], tokenSecretKey: 'file:secret*.key' };
    this.#create(settings, `${JSON.stringify(values, undefined, 2)}\n`);
    return isNew;
  }

  createClusterCredentials(): void {
    const { clusterSecret, metadataCredentials, metricsToken } = this.files;
    this.#create(clusterSecret, randomText());
    this.#create(metadataCredentials, `daybook:${randomText()}`);
    this.#create(metricsToken, randomText());
  }

  #create(file: string, content: string): boolean {
    if (existsSync(file)) return false;
    mkdirSync(this.#path, { recursive: true, mode: privateFolderMode });
    writeFileSync(file, content, { mode: privateFileMode, flag: 'wx' });
    return true;
  }
}

function randomText(): string {
  return randomBytes(32).toString('hex');
}

export function newToken(role: string, key: Buffer, lifeS: number | undefined, claim?: UserClaim): Promise<string> {
  if (role.trim() === '') throw cliErrors.USAGE('the role must not be empty');
  const expiresAtS = lifeS === undefined ? undefined : Math.floor(Date.now() / 1000) + lifeS;
  return makeToken({ role, id: randomBytes(8).toString('hex'), expiresAtS, claim }, key);
}
