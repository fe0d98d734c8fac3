/** Why this side does not read from a socket; bits, because several may hold at once. */
export const holds = {
  /** The topic takes no more, or is being moved. */
  topic: 1,
  /** The client does not take our answers. */
  client: 2,
  /** A large message has begun, and others use up the memory. */
  memory: 4,
  /** Too many commands are in progress. */
  commands: 8,
  /** A new token is being checked. */
  token: 16,
  /** Other clients have their turn on the CPU. */
  turn: 32,
  /** A seek is in progress. */
  seek: 64,
  /** The user changes its channels or tokens faster than it may. */
  pace: 128,
  /** The message ids of a command are being looked up. */
  ids: 256,
} as const;
export type Hold = (typeof holds)[keyof typeof holds];
