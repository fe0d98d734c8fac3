import { MessageFormat } from '@daybook/proto';

/** Who holds a lock of repair, or stands in its election, as BookKeeper writes it (persisted). */
const format = new MessageFormat<{ bookieId: string | undefined }>('records', 'LockHolder');

export function encodeHolder(name: string): Buffer {
  return Buffer.from(format.print({ bookieId: name }));
}

/** Undefined when it cannot be read. */
export function decodeHolder(bytes: Uint8Array): string | undefined {
  try {
    return format.parse(new TextDecoder().decode(bytes)).bookieId;
  } catch {
    return undefined;
  }
}
