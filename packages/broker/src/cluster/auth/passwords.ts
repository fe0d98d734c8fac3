import { createHash, timingSafeEqual } from 'node:crypto';
import { decodeText } from '@daybook/runtime/text';
import { authConfigErrors, authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { Work } from '../../common/contract/work.ts';
import { inWorker } from '../../common/workers/in-worker.ts';

/** The cost of an MD5 hash grows with the length of the password. */
const passwordLengthMax = 255;

/** The users of basic authentication, from an htpasswd file. */
export class Passwords {
  readonly #hashes = new Map<string, string>();
  /** A digest of each user's last accepted password, so that a client's further requests need no slow hash. */
  readonly #accepted = new Map<string, Buffer>();

  /** `setting` is the file's content as a base64 `data:` URL. `AUTH_CONFIG_BAD_KEY`. */
  constructor(setting: string) {
    if (!setting.startsWith('data:')) throw authConfigErrors.BAD_KEY('basicAuthConf', 'there is no such file');
    const bytes = Buffer.from(setting.slice(setting.indexOf(',') + 1), 'base64');
    for (const [index, line] of decodeText(bytes, 'basicAuthConf')
      .split(/\r\n?|\n/)
      .entries()) {
      if (/^\s*(#|$)/.test(line)) continue;
      const [, user, hash] = /^([^:]+):(\$apr1\$[^\s$]{0,8}\$[\w./]{22}|[\w./]{13})$/.exec(line.trim()) ?? [];
      if (user === undefined && /:.+:/.test(line))
        throw authConfigErrors.BAD_KEY('basicAuthConf', `line ${index + 1} has more than one USER:HASH: put each user on a line of its own`);
      if (user === undefined || hash === undefined)
        throw authConfigErrors.BAD_KEY('basicAuthConf', `line ${index + 1} is not USER:HASH with an MD5 or crypt hash (htpasswd -m)`);
      this.#hashes.set(user, hash);
    }
  }

  /** `credentials` is `user:password` in base64. `AUTH_REFUSED`. */
  async identify(work: Work, credentials: string): Promise<Identity> {
    const [, user = '', password = ''] = /^([^:]*):(.*)$/s.exec(Buffer.from(credentials, 'base64').toString('latin1')) ?? [];
    const role = Buffer.from(user, 'latin1').toString('utf8');
    // An unknown user costs the same time as a known one.
    const expected = this.#hashes.get(role) ?? '$apr1$unknown$';
    const digest = createHash('sha256').update(expected).update(password).digest();
    const accepted = this.#accepted.get(role);
    if (accepted !== undefined && timingSafeEqual(digest, accepted)) return { role };
    const actual = Buffer.from(password.length > passwordLengthMax ? '' : await inWorker(work, 'passwordHash', password, expected));
    const wanted = Buffer.from(expected);
    if (actual.length !== wanted.length || !timingSafeEqual(actual, wanted)) throw authErrors.REFUSED('unknown user or wrong password');
    this.#accepted.set(role, digest);
    return { role };
  }
}
