import { createSecureContext } from 'node:tls';
import type { Clock } from '../base/clock.ts';
import { defineErrors } from '../base/errors.ts';
import type { Logger } from '../telemetry/log.ts';
import { readPemFile } from './input-file.ts';

export const tlsErrors = defineErrors('TLS', {
  BAD_FILES: {
    retry: 'never',
    text: (settings: string, detail: string) => `cannot use the PEM files named by ${settings}: ${detail}`,
  },
});

export interface CertificatePaths {
  /** PEM, with the certificates between it and its root. */
  readonly certificateFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** Certificates of those who sign for others; undefined: nobody is asked for one, and the usual authorities are trusted. */
  readonly trustedFile?: string | undefined;
}

export interface Certificates {
  readonly cert: Buffer | undefined;
  readonly key: Buffer | undefined;
  readonly ca: Buffer | undefined;
}

interface CertificateFilesParts {
  readonly clock: Clock;
  readonly logger: Logger;
  /** What names the files, for errors. */
  readonly settings: string;
}

/** Certificates are renewed by replacing their files. */
const lookEveryMs = 10_000;

type Listener<Update> = (update: Update | null) => void;
type Identity = { readonly certificate: Buffer; readonly privateKey: Buffer };
type Authority = { readonly caCertificate: Buffer };

/**
 * A certificate, its key and whom it trusts, as their files are now: they are read again when they change, and what cannot be used changes nothing. It has the form
 * that grpc-js's `CertificateProvider` has.
 */
export class CertificateFiles {
  readonly #paths: CertificatePaths;
  readonly #parts: CertificateFilesParts;
  readonly #listeners = new Map<unknown, (files: Certificates) => void>();
  #files: Certificates;
  #timer: { cancel(): void };

  /** `TLS_BAD_FILES`. */
  constructor(paths: CertificatePaths, parts: CertificateFilesParts) {
    this.#paths = paths;
    this.#parts = parts;
    this.#files = this.#read();
    this.#timer = parts.clock.after(lookEveryMs, () => this.#look());
  }

  get current(): Certificates {
    return this.#files;
  }

  /** Calls after each change. */
  onChange(listener: (files: Certificates) => void): void {
    this.#listeners.set(listener, listener);
  }

  addIdentityCertificateListener(listener: Listener<Identity>): void {
    this.#tell(listener, ({ cert, key }) => listener(cert === undefined || key === undefined ? null : { certificate: cert, privateKey: key }));
  }

  removeIdentityCertificateListener(listener: Listener<Identity>): void {
    this.#listeners.delete(listener);
  }

  addCaCertificateListener(listener: Listener<Authority>): void {
    this.#tell(listener, ({ ca }) => listener(ca === undefined ? null : { caCertificate: ca }));
  }

  removeCaCertificateListener(listener: Listener<Authority>): void {
    this.#listeners.delete(listener);
  }

  close(): void {
    this.#timer.cancel();
    this.#listeners.clear();
  }

  /** The library is ready for the first call only after it has added the listener. */
  #tell(key: unknown, call: (files: Certificates) => void): void {
    this.#listeners.set(key, call);
    queueMicrotask(() => {
      if (this.#listeners.get(key) === call) call(this.#files);
    });
  }

  #look(): void {
    const { clock, logger } = this.#parts;
    try {
      const found = this.#read();
      if (textOf(found) !== textOf(this.#files)) {
        this.#files = found;
        for (const call of [...this.#listeners.values()]) call(found);
        logger.info({ file: this.#paths.certificateFile }, 'new connections get the renewed certificate');
      }
    } catch (error) {
      logger.warn({ error }, 'the changed certificate files cannot be used: keeping the old certificate');
    }
    this.#timer = clock.after(lookEveryMs, () => this.#look());
  }

  #read(): Certificates {
    const read = (file: string | undefined) => (file === undefined ? undefined : readPemFile(file));
    try {
      const files = { cert: read(this.#paths.certificateFile), key: read(this.#paths.keyFile), ca: read(this.#paths.trustedFile) };
      createSecureContext(files);
      return files;
    } catch (error) {
      throw tlsErrors.BAD_FILES(this.#parts.settings, (error as Error).message, { cause: error });
    }
  }
}

function textOf({ cert, key, ca }: Certificates): string {
  return [cert, key, ca].join('\n');
}
