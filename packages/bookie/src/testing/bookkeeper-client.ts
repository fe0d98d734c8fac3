import type { Duplex } from 'node:stream';
import { bookkeeper } from '@daybook/proto';

/** A minimal client of BookKeeper's protocol that returns responses in the order of their arrival. */
export class RawClient {
  readonly socket: Duplex;
  readonly #splitter = new bookkeeper.FrameSplitter();
  #wake: (() => void) | undefined;

  constructor(socket: Duplex) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => this.#splitter.push(chunk));
    for (const event of ['data', 'error', 'close']) socket.on(event, () => this.#wake?.());
  }

  /** Sends the frames in one write. Returns one response for each, or fewer if the connection closes. */
  exchange(...frames: Buffer[]): Promise<Buffer[]> {
    this.socket.write(Buffer.concat(frames));
    return this.receive(frames.length);
  }

  async receive(count: number): Promise<Buffer[]> {
    const responses: Buffer[] = [];
    while (responses.length < count) {
      const frame = this.#splitter.next();
      if (frame !== undefined) responses.push(frame);
      else if (this.socket.destroyed) break;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
    return responses;
  }
}
