import type { IncomingMessage } from 'node:http';
import type { FastifyRequest } from 'fastify';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';
import { type Direction, type MessageMemory, smallMessageBytes } from '../../common/memory/message-memory.ts';
import { connectionMemory } from '../../common/sockets/connection-memory.ts';
import { Refused } from '../shared/error-mapping.ts';

export interface BodyOptions {
  readonly bytesMax: number;
  readonly memory: MessageMemory;
  /** Authenticates and authorizes the request. */
  admit(): Promise<void>;
}

/**
 * Only an admitted request may buffer more than 64 KiB, and it waits for its tenant's memory first. The rest of a refused
 * body is read and dropped, because many clients look at the response only after they have sent everything.
 */
export async function readBody(request: FastifyRequest, payload: IncomingMessage, { bytesMax, memory, admit }: BodyOptions): Promise<Buffer> {
  const declaredBytes = Number(request.headers['content-length'] ?? bytesMax);
  const parts: Buffer[] = [];
  let bytes = 0;
  let account: MemoryAccount | undefined;
  let refusal: unknown;
  try {
    for await (const part of payload as AsyncIterable<Buffer>) {
      bytes += part.length;
      if (Math.max(bytes, declaredBytes) > bytesMax) refusal ??= new Refused(413, `The body is too large: the limit is ${bytesMax} bytes`);
      if (bytes > smallMessageBytes && refusal === undefined && account === undefined) {
        refusal = await admit().catch((error: unknown) => error);
        account = accountOf(request, memory, 'receiving');
        if (refusal === undefined) await acquire(account, declaredBytes, payload);
      }
      if (refusal === undefined) parts.push(part);
      else parts.length = 0;
    }
  } catch {
    throw new Refused(400, 'the connection closed before the body was complete');
  } finally {
    account?.close();
  }
  if (refusal === undefined) return Buffer.concat(parts, bytes);
  // The audit log needs the role of a caller whose body is too large.
  if (account === undefined) await admit().catch(() => undefined);
  throw refusal;
}

/** Charges a large response to its tenant until the client has read it. */
export function chargeResponse(request: FastifyRequest, response: NodeJS.EventEmitter, memory: MessageMemory, bytes: number): void {
  if (bytes <= smallMessageBytes || request.raw.socket.destroyed) return;
  const account = accountOf(request, memory, 'delivering');
  account.take(bytes);
  response.once('close', () => account.close());
}

function accountOf({ params, raw: { socket } }: FastifyRequest, memory: MessageMemory, direction: Direction): MemoryAccount {
  const { tenant = '' } = (params ?? {}) as { tenant?: string };
  return connectionMemory(memory, socket, tenant, { isPaused: () => false, evict: () => void socket.destroy() })[direction];
}

/** Also resolves when the request is aborted. */
function acquire(account: MemoryAccount, bytes: number, payload: IncomingMessage): Promise<void> {
  return new Promise((resolve) => {
    if (payload.destroyed) return resolve();
    payload.once('close', resolve);
    account.acquireThen(bytes, resolve);
  });
}
