import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';

const graceMsDefault = 2000;

/** What cannot be done now can usually be done in a moment; after too many attempts a minute has to pass. */
export const retryAfterS: Readonly<Record<number, string>> = { 503: '1', 429: '60' };

/**
 * Ends a connection with last words. What the client still sends is read and dropped, so that they reach it; one that does not hang up in time is cut,
 * whatever it sends or takes meanwhile.
 */
export function hangUp(socket: Socket, clock: Clock, lastWords: string | Buffer, graceMs = graceMsDefault): void {
  if (socket.destroyed) return;
  const timer = clock.after(graceMs, () => socket.destroy());
  socket.once('close', () => timer.cancel());
  socket.removeAllListeners('data');
  socket.setTimeout(0);
  socket.end(lastWords);
  socket.resume();
}

/** For refusals that have no code of their own: `NOT_FOUND`. */
export function codeOfStatus(status: number): string {
  return (STATUS_CODES[status] ?? 'REFUSED').toUpperCase().replaceAll(' ', '_');
}

/** What every refusal says: a reason for people, and a code for programs (docs/errors.md). */
export function refusalBody(status: number, reason = STATUS_CODES[status], code = codeOfStatus(status)): string {
  return JSON.stringify({ reason, code });
}

/** Answers a request on its bare connection with a status and a reason, and hangs up. */
export function hangUpRefusing(socket: Socket, clock: Clock, status: number, reason?: string, code?: string): void {
  const body = refusalBody(status, reason, code);
  const retryAfter = status in retryAfterS ? `Retry-After: ${retryAfterS[status]}\r\n` : '';
  const head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? 'Refused'}\r\nConnection: close\r\n${retryAfter}Content-Type: application/json\r\n`;
  hangUp(socket, clock, `${head}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`);
}
