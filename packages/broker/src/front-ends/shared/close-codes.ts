/**
 * Close codes this server sends. All may legally be sent (RFC 6455 section 7.4); Pulsar's own small numbers (3, 8) may not, so 4000 + n stands for them.
 */
export const closeCodes = {
  /** The server is ending. */
  goingAway: 1001,
  /** The client breaks the WebSocket protocol. */
  protocolError: 1002,
  /** A binary frame where only text is taken. */
  unsupportedData: 1003,
  /** A text frame that is not UTF-8. */
  notText: 1007,
  /** The client does not answer pings or does not read. */
  policyViolation: 1008,
  /** A command of a consumer that is larger than any. */
  tooBig: 1009,
  /** The topic moved to another broker or cannot be served: connect again. */
  serviceRestart: 1012,
  /** The topic was compacted before a reader had it all: connect again, and begin again. */
  outrun: 1013,
  /** Pulsar's error 3: a frame that cannot be read. */
  unreadableFrame: 4003,
  /** Pulsar's error 8: a command failed. */
  commandFailed: 4008,
  /** The topic was deleted. */
  topicDeleted: 4404,
  /** The subscription was deleted. */
  subscriptionDeleted: 4405,
  /** Another producer has the topic for itself now. */
  fenced: 4409,
} as const;

export type CloseCode = (typeof closeCodes)[keyof typeof closeCodes];

/** A close frame has no other place for this code, which tells a client to stay with its broker. Clients of 0.5.0 look for the text. */
export const ownerLostReason = 'OWNER_UNAVAILABLE: the broker that serves the topic is unavailable: connect again';

/** Whether a client may close with it: some numbers of RFC 6455 are never sent. */
export function isClientCloseCode(code: number): boolean {
  return (code >= 1000 && code <= 1014 && code !== 1004 && code !== 1005 && code !== 1006) || (code >= 3000 && code <= 4999);
}

/** A whole frame; without a code it answers one that had none. */
export function closeFrame(code: number | undefined, reason: string): Buffer {
  const text = Buffer.from(closeReason(reason));
  return code === undefined ? Buffer.from([0x88, 0]) : Buffer.concat([Buffer.from([0x88, text.length + 2, code >> 8, code & 0xff]), text]);
}

const reasonBytesMax = 123;

/** A close reason has at most 123 bytes of UTF-8: longer ones are cut between characters. */
export function closeReason(text: string): string {
  if (Buffer.byteLength(text) <= reasonBytesMax) return text;
  let bytes = 0;
  let out = '';
  for (const character of text) {
    bytes += Buffer.byteLength(character);
    if (bytes > reasonBytesMax - 3) break;
    out += character;
  }
  return `${out}…`;
}
