import { isUtf8 } from 'node:buffer';
import { printable, printableLines } from '@daybook/runtime/text';

export interface PrintedMessage {
  readonly messageId: string;
  readonly payload: Uint8Array;
}

/** One message as a line of output. Pipes and files get the exact payload bytes; a terminal gets escapes. */
export function messageLine<T extends PrintedMessage>(message: T, asJson: boolean | undefined): Buffer | string {
  const bytes = Buffer.from(message.payload.buffer, message.payload.byteOffset, message.payload.length);
  if (asJson) {
    const payload = isUtf8(bytes) ? { payload: bytes.toString() } : { payload: bytes.toString('base64'), payloadEncoding: 'base64' };
    return `${printable(JSON.stringify({ ...message, ...payload }))}\n`;
  }
  if (!process.stdout.isTTY) return Buffer.concat([bytes, Buffer.from('\n')]);
  return `${isUtf8(bytes) ? printableLines(bytes.toString()) : `base64:${bytes.toString('base64')}`}\n`;
}
