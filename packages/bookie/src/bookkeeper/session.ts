import type { BookieService } from '@daybook/proto';
import type { Access } from './access.js';
import type { Adds } from './adds.js';
import type { Reads } from './reads.js';

/** A connection, as the handlers of both protocol versions see it. */
export interface Session {
  readonly service: BookieService;
  readonly access: Access;
  readonly adds: Adds;
  readonly reads: Reads;
  readonly closed: AbortSignal;
  send(frame: Buffer): void;
  /** Sends the queued responses, then closes the connection or starts the TLS handshake. */
  finish(next: 'close' | 'tls'): void;
}
