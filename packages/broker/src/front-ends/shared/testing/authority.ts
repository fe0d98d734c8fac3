import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Files in a folder of their own: `ca`, which signs, and by name whoever it has signed. */
export class Authority {
  readonly #folder: string;

  constructor(t: { teardown(end: () => unknown): void }) {
    this.#folder = mkdtempSync(join(tmpdir(), 'daybook-tls-'));
    t.teardown(() => rmSync(this.#folder, { recursive: true, force: true }));
    this.#openssl('req', '-x509', ...this.#new('ca'), '-subj', '/CN=tests', '-days', '2', '-out', this.file('ca.pem'));
  }

  file(name: string): string {
    return join(this.#folder, name);
  }

  /** `NAME.pem` and `NAME.key`, for servers that are reached by these names and addresses. */
  sign(name: string, reachedBy = 'DNS:localhost,IP:127.0.0.1'): { cert: Buffer; key: Buffer } {
    this.#openssl('req', ...this.#new(name), '-subj', `/CN=${name}`, '-out', this.file(`${name}.csr`));
    writeFileSync(this.file('names'), `subjectAltName=${reachedBy}`);
    const by = ['-CA', this.file('ca.pem'), '-CAkey', this.file('ca.key'), '-CAcreateserial', '-extfile', this.file('names')];
    this.#openssl('x509', '-req', '-in', this.file(`${name}.csr`), ...by, '-days', '1', '-out', this.file(`${name}.pem`));
    return { cert: readFileSync(this.file(`${name}.pem`)), key: readFileSync(this.file(`${name}.key`)) };
  }

  #new(name: string): string[] {
    return ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', this.file(`${name}.key`)];
  }

  #openssl(...words: string[]): void {
    execFileSync('openssl', words, { stdio: 'pipe' });
  }
}
