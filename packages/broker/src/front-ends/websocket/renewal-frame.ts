import { authErrors } from '../../common/contract/auth-errors.ts';

const kind = 'authenticate';
const quotedKind = Buffer.from(`"${kind}"`);
/** The third byte of `{"payload"` and `{"messageId"`, with which nearly all frames begin: those cost a look at it and no more. */
const usualThirdBytes = new Set(Buffer.from('pm'));
const openingBrace = 0x7b;

/** Whether a client shows a new token: `{"type":"authenticate","token":"..."}`, an addition to Pulsar's frames. */
export function isRenewal(frame: Buffer): boolean {
  if (frame[0] !== openingBrace || usualThirdBytes.has(frame[2] ?? 0)) return false;
  return frame.includes(quotedKind) && membersOf(frame).type === kind;
}

/** Returns no members for a frame that is not a JSON object. The caller reports that. */
export function membersOf(frame: Buffer): Record<string, unknown> {
  try {
    return Object(JSON.parse(frame.toString('utf8')));
  } catch {
    return {};
  }
}

export function tokenIn(frame: Buffer): string {
  const token = membersOf(frame).token;
  if (typeof token !== 'string') throw authErrors.REFUSED(`a frame of type "${kind}" requires a "token" string`);
  return token;
}
