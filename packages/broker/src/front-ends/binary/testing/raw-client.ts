import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { Command, CommandType, PulsarFrame } from '@daybook/proto';
import { decodePulsarFrame, encodePulsarFrame } from '@daybook/proto';

/** A binary-protocol client that keeps every frame and does nothing by itself. */
export class RawClient {
  readonly socket: Socket;
  readonly frames: PulsarFrame[] = [];
  readonly closed: Promise<unknown>;

  constructor(to: string | Socket) {
    const socket = typeof to === 'string' ? connect(Number(new URL(to).port), '127.0.0.1') : to;
    this.socket = socket;
    this.closed = new Promise((resolve) => socket.once('close', resolve));
    let input = Buffer.alloc(0);
    socket.on('error', () => socket.destroy());
    socket.on('data', (bytes: Buffer) => {
      input = Buffer.concat([input, bytes]);
      while (input.length >= 4 && input.length >= 4 + input.readUInt32BE()) {
        this.frames.push(decodePulsarFrame(input.subarray(0, 4 + input.readUInt32BE())));
        input = input.subarray(4 + input.readUInt32BE());
      }
    });
  }

  /** Sends CONNECT, and returns the response. */
  connect(command: Partial<Command<'CONNECT'>> = {}): Promise<PulsarFrame> {
    return this.ask('CONNECT', { clientVersion: 'raw', protocolVersion: 21, ...command });
  }

  send<T extends CommandType>(type: T, command: Command<T>, payload?: Uint8Array): void {
    this.socket.write(encodePulsarFrame(type, command, payload));
  }

  ask<T extends CommandType>(type: T, command: Command<T>, payload?: Uint8Array): Promise<PulsarFrame> {
    this.send(type, command, payload);
    return this.next();
  }

  async next(): Promise<PulsarFrame> {
    while (this.frames.length === 0) await once(this.socket, 'data', { signal: AbortSignal.timeout(15_000) });
    return this.frames.shift() as PulsarFrame;
  }
}
