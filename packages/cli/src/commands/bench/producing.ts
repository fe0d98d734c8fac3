import { randomBytes } from 'node:crypto';
import { clientFrame, opcodes } from './frames.ts';
import type { Latencies } from './latencies.ts';
import { LoadSocket } from './load-socket.ts';

export interface ProducingOptions {
  url: string;
  token?: string | undefined;
  /** Encoded, `persistent/public/default/t`. */
  topicPath: string;
  messageBytes: number;
  /** Frames; of one message each, unless there is a batch. */
  unansweredMax: number;
  /** Stop by itself after so many frames; default never. */
  framesMax?: number | undefined;
  /** Messages in a frame, which are sent as binary then; default one, in Pulsar's own frames. */
  batch?: number | undefined;
  /** Every message has one of so many keys; default none. */
  keys?: number | undefined;
  latencies: Latencies;
  onFailure(why: string): void;
}

const ok = Buffer.from('"result":"ok"');
const refused = Buffer.from('"result":"send-error');

/** Frame of a message with `bytes` random bytes (which do not compress). */
export function messageFrame(bytes: number, key?: string): Buffer {
  const payload = randomBytes(bytes).toString('base64');
  return clientFrame(Buffer.from(JSON.stringify({ payload, key })));
}

/** One frame with many messages, as docs/reference/websocket-api.md has it. */
function batchFrame(bytes: number, count: number, key: string | undefined): Buffer {
  const list = Buffer.from(JSON.stringify(Array.from({ length: count }, () => ({ size: bytes, key }))));
  const size = Buffer.alloc(4);
  size.writeUInt32BE(list.length);
  return clientFrame(Buffer.concat([size, list, randomBytes(bytes * count)]), opcodes.binary);
}

/** A producer socket that always has as many messages unanswered as allowed. Answers come in order, so a ring of send times is enough for latencies. */
export class Producing {
  readonly #options: ProducingOptions;
  /** Sent in turns. */
  readonly #frames: readonly Buffer[];
  readonly #sentMs: Float64Array;
  #socket: LoadSocket | undefined;
  #sent = 0;
  #answered = 0;
  #isFilling = false;
  #isStopped = false;
  #drained: (() => void) | undefined;

  private constructor(options: ProducingOptions) {
    this.#options = options;
    const { messageBytes, batch = 1, keys = 0 } = options;
    this.#frames = Array.from({ length: Math.max(1, keys) }, (_, index) => {
      const key = keys === 0 ? undefined : `key-${index}`;
      return batch === 1 ? messageFrame(messageBytes, key) : batchFrame(messageBytes, batch, key);
    });
    this.#sentMs = new Float64Array(options.unansweredMax);
  }

  static async start(options: ProducingOptions): Promise<Producing> {
    const producing = new Producing(options);
    const { url, token, topicPath, onFailure } = options;
    producing.#socket = await LoadSocket.open({
      url,
      token,
      path: `/ws/v2/producer/${topicPath}`,
      onText: (bytes, start, end) => producing.#answer(bytes, start, end),
      onLost: onFailure,
    });
    producing.#fill();
    return producing;
  }

  /** Messages. */
  get answered(): number {
    return this.#answered * (this.#options.batch ?? 1);
  }

  /** Sends nothing more, and resolves when all is answered. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.#answered < this.#sent) {
      await new Promise<void>((resolve) => {
        this.#drained = resolve;
      });
    }
    this.#socket?.close();
  }

  #fill(): void {
    this.#isFilling = false;
    const { unansweredMax, framesMax = Number.POSITIVE_INFINITY } = this.#options;
    const nowMs = performance.now();
    while (!this.#isStopped && this.#sent - this.#answered < unansweredMax && this.#sent < framesMax) {
      this.#sentMs[this.#sent % unansweredMax] = nowMs;
      this.#socket?.send(this.#frames[this.#sent++ % this.#frames.length] as Buffer);
    }
  }

  #answer(bytes: Buffer, start: number, end: number): void {
    const answer = bytes.subarray(start, end);
    if (!answer.includes(ok) || answer.includes(refused)) {
      this.#options.onFailure(`a message was refused: ${bytes.toString('utf8', start, end)}`);
      return;
    }
    this.#options.latencies.add(performance.now() - this.#sentMs[this.#answered++ % this.#options.unansweredMax]!);
    if (this.#answered === this.#sent && this.#isStopped) this.#drained?.();
    if (this.#isFilling) return;
    // All answers of a turn first, then one refill.
    this.#isFilling = true;
    setImmediate(() => this.#fill());
  }
}
