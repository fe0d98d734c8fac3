import { messageMetadataBytesMax } from '@daybook/proto';

/** Bounds of WebSockets and event streams; all derived from the message limit or constants that nobody should have to tune. */
export interface WebSocketLimits {
  /** Decoded payload of one message (Pulsar's `maxMessageSize`). Larger ones are refused one by one. */
  messageBytesMax: number;
  /** No message that could be taken is longer as JSON: more is passed over unread. */
  frameBytesMax: number;
  /** Bytes that wait for one client: beyond it nothing is delivered and nothing more is read. */
  outgoingBytesMax: number;
  /** How long a handshake waits for a topic that is changing hands, before the client is told to try again. */
  handshakeMs: number;
  /** A ping is sent this often; two unanswered ones end the session. */
  pingMs: number;
  /** A client has this long to answer a close frame. */
  closeMs: number;
}

const mebibyte = 1024 * 1024;

export function webSocketLimits(messageBytesMax: number): WebSocketLimits {
  return {
    messageBytesMax,
    // As base64; the rest is for what goes with the payload, of which each byte may take several as JSON.
    frameBytesMax: 4 * Math.ceil(messageBytesMax / 3) + 4 * messageMetadataBytesMax,
    outgoingBytesMax: 4 * mebibyte,
    handshakeMs: 2_000,
    pingMs: 15_000,
    closeMs: 10_000,
  };
}
