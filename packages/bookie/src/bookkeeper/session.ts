import type { BookieService } from '@daybook/proto';
import type { Access } from './access.ts';
import type { Adds } from './adds.ts';
import type { Reads } from './reads.ts';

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
