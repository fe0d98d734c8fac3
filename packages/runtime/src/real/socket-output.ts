import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';

/** Collects the writes of the current callback into one vectored write, which saves system calls and wake-ups of the receiver. */
export function corkUntilNextTick(socket: Socket): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}

/** Longer texts are rare, and gain nothing. */
const directBytesMax = 16 * 1024;

/**
 * Writes texts with one character per byte. A short one goes straight to the kernel if nothing waits before it: the stream's
 * bookkeeping costs a fifth of such a write. Those bytes are missing from the socket's `bytesWritten`.
 */
export class TextOutput {
  readonly #socket: Socket & { readonly _handle?: { readonly fd?: number } | null };
  /** -1 with TLS, or where sockets have no descriptor. */
  readonly #descriptor: number;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#descriptor = 'encrypted' in socket ? -1 : (this.#socket._handle?.fd ?? -1);
  }

  get writableLength(): number {
    return this.#socket.writableLength;
  }

  get destroyed(): boolean {
    return this.#socket.destroyed;
  }

  /** Like the socket's own method. */
  write(text: string, encoding: 'latin1'): boolean {
    const socket = this.#socket;
    // The descriptor of a closed socket may belong to another client by now.
    const isDirect = this.#descriptor >= 0 && text.length <= directBytesMax && socket._handle && socket.writable && socket.writableLength === 0;
    const writtenCount = isDirect ? writeNow(this.#descriptor, text) : 0;
    return writtenCount === text.length || socket.write(text.slice(writtenCount), encoding);
  }
}

function writeNow(descriptor: number, text: string): number {
  try {
    return writeSync(descriptor, text, null, 'latin1');
  } catch {
    // The stream waits for room, or meets the same error and reports it.
    return 0;
  }
}
