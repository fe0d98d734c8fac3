import { type Command, type CommandType, decodePulsarFrame, encodePulsarFrame, type PulsarFrame } from '@daybook/proto';
import { binaryPort } from './brokers.ts';
import type { Device } from './device.ts';
import type { SimSocket } from './network.ts';

const notices: readonly CommandType[] = ['ACTIVE_CONSUMER_CHANGE', 'REACHED_END_OF_TOPIC'];

/** A Pulsar client's connection. It never reconnects, and its calls reject once it has closed. */
export class PulsarConnection {
  readonly #device: Device;
  readonly #token: string;
  readonly #idleMs: number;
  readonly #frames: PulsarFrame[] = [];
  #socket: SimSocket | undefined;
  #wake: () => void = () => {};

  constructor(device: Device, token: string, idleMs: number = 30_000) {
    this.#device = device;
    this.#token = token;
    this.#idleMs = idleMs;
  }

  /** Returns the number of the topic's partitions. */
  async connect(address: string, topic: string): Promise<number> {
    await this.#open(address);
    this.write('PARTITIONED_METADATA', { topic, requestId: 1n });
    const { partitions = 0, response, message } = await this.next('PARTITIONED_METADATA_RESPONSE');
    if (response === 'Failed') throw new Error(message);
    return partitions;
  }

  /** Connects anew, to the broker that serves the topic. */
  async lookUp(address: string, topic: string): Promise<void> {
    this.write('LOOKUP', { topic, requestId: 2n });
    const { brokerServiceUrl, proxyThroughServiceUrl, message } = await this.next('LOOKUP_RESPONSE');
    if (brokerServiceUrl === undefined) throw new Error(message);
    const owner = new URL(brokerServiceUrl);
    await (proxyThroughServiceUrl ? this.#open(address, owner.host) : this.#open(owner.hostname));
  }

  write<T extends CommandType>(type: T, command: Command<T>, payload?: Uint8Array): void {
    this.#socket?.write(encodePulsarFrame(type, command, payload));
  }

  /** Any other frame than the expected one is a failure. */
  async next<T extends CommandType>(type: T): Promise<Command<T> & { payload: Buffer }> {
    for (;;) {
      const frame = this.#frames.shift();
      if (frame?.type === type) return { ...(frame.command as Command<T>), payload: frame.payload };
      if (frame !== undefined) throw new Error(`${frame.type} ${'message' in frame.command ? frame.command.message : ''}`);
      if (this.#socket?.destroyed) throw new Error('the connection has closed');
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  close(): void {
    this.#socket?.destroy();
  }

  async #open(address: string, proxyToBrokerUrl?: string): Promise<void> {
    this.close();
    const socket = this.#device.connect(address, binaryPort);
    this.#socket = socket;
    let input = Buffer.alloc(0);
    socket.setTimeout(this.#idleMs, () => socket.destroy());
    socket.on('error', () => {}).on('close', () => this.#wake());
    socket.on('data', (bytes: Buffer) => {
      input = Buffer.concat([input, bytes]);
      while (input.length >= 4 && input.length >= 4 + input.readUInt32BE()) {
        const frame = decodePulsarFrame(input.subarray(0, 4 + input.readUInt32BE()));
        input = input.subarray(4 + input.readUInt32BE());
        if (frame.type === 'PING') this.write('PONG', {});
        else if (!notices.includes(frame.type)) this.#frames.push(frame);
      }
      this.#wake();
    });
    const proof = { authMethodName: 'token', authData: Buffer.from(this.#token) };
    this.write('CONNECT', { clientVersion: 'simulator', protocolVersion: 21, ...proof, ...(proxyToBrokerUrl && { proxyToBrokerUrl }) });
    await this.next('CONNECTED');
  }
}
