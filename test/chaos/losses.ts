import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocket } from 'ws';
import type { Published } from './clients.ts';

type Stored = Pick<Published, 'number' | 'messageId'>;

/** How long a reader continues after the last expected message, to catch duplicates there. */
const lingerMs = 500;

/** Reads past the message with `lastNumber` or a later one. `interruption` says why the reader stopped before that. */
async function readUntil(url: string, lastNumber: number, silenceMsMax: number): Promise<{ stored: Stored[]; interruption: string | undefined }> {
  const stored: Stored[] = [];
  const socket = new WebSocket(url, { perMessageDeflate: false });
  let silence: NodeJS.Timeout | undefined;
  const interruption = await new Promise<string | undefined>((resolve, reject) => {
    silence = setTimeout(resolve, silenceMsMax, `nothing arrived for ${silenceMsMax} ms`);
    socket.on('error', reject);
    socket.on('close', (code, reason) => resolve(`closed with ${code} ${reason}`));
    socket.on('message', (data: Buffer) => {
      const { messageId, payload } = JSON.parse(data.toString('utf8')) as { messageId: string; payload: string };
      const number = Number(Buffer.from(payload, 'base64').toString('utf8'));
      stored.push({ number, messageId });
      socket.send(JSON.stringify({ messageId }));
      if (number >= lastNumber) resolve(undefined);
      else silence?.refresh();
    });
  }).finally(() => clearTimeout(silence));
  await sleep(lingerMs);
  socket.terminate();
  return { stored, interruption };
}

/**
 * Checks that a reader gets every acknowledged message once, under its id and in the order of the receipts. Returns the problems.
 * Rejects if the reader cannot connect, so that the caller can retry.
 */
export async function findLosses(published: readonly Published[], readerUrl: string, silenceMsMax = 30_000): Promise<string[]> {
  // Receipts may still arrive during the read, even at a stopped publisher.
  const expected = [...published];
  const last = expected.at(-1);
  if (last === undefined) return [];
  const { stored, interruption } = await readUntil(readerUrl, last.number, silenceMsMax);
  const problems = interruption === undefined ? [] : [`the reader stopped after ${stored.length} messages: ${interruption}`];
  const placeOf = new Map<string, number>();
  for (const [place, { messageId }] of stored.entries()) {
    if (placeOf.has(messageId)) problems.push(`message id ${messageId} was read twice`);
    placeOf.set(messageId, place);
  }
  let before = -1;
  for (const { number, messageId } of expected) {
    const place = placeOf.get(messageId);
    if (place === undefined) problems.push(`message ${number} (${messageId}) was acknowledged, but not read`);
    else if (stored[place]?.number !== number)
      problems.push(`message id ${messageId} was acknowledged for ${number} and now holds ${stored[place]?.number}`);
    else if (place < before) problems.push(`message ${number} was acknowledged later, but is stored earlier than its predecessor`);
    else before = place;
  }
  return problems;
}
