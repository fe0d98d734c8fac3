import { authErrors } from '../../common/contract/auth-errors.js';

const kind = 'authenticate';
const quotedKind = Buffer.from(`"${kind}"`);
/** The third byte of `{"payload"` and `{"messageId"`, with which nearly all frames begin: those cost a look at it and no more. */
const usualThirdBytes = new Set(Buffer.from('pm'));
const openingBrace = 0x7b;

/** Whether a client shows a new token: `{"type":"authenticate","token":"..."}`, an addition to Pulsar's frames. */
export function isRenewal(frame: Buffer): boolean {
  if (frame[0] !== openingBrace || usualThirdBytes.has(frame[2] ?? 0)) return false;
  return frame.includes(quotedKind) && membersOf(frame)?.type === kind;
}

function membersOf(frame: Buffer): { readonly type?: unknown; readonly token?: unknown } | undefined {
  try {
    return JSON.parse(frame.toString('utf8'));
  } catch {
    // Whoever takes all other frames says what is wrong with it.
    return undefined;
  }
}

export function tokenIn(frame: Buffer): string {
  const token = membersOf(frame)?.token;
  if (typeof token !== 'string') throw authErrors.REFUSED(`a frame of type "${kind}" requires a "token" string`);
  return token;
}
