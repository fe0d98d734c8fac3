import { partitionIn } from '../messages/message-ids.ts';
import type { Socket } from '../sockets/channel.ts';

/** A command names no more. */
const idsMax = 1_000;
/** Beyond it those that wait for a connection are dropped, and their messages come again. */
const waitingMax = 100_000;
/** What was sent so shortly before a connection broke may not have arrived, or not be kept yet. */
const uncertainMs = 5_000;
const uncertainCommandsMax = 1_000;

/**
 * Collects the acknowledgements of a turn. Without a connection they wait for the next one, and there the last ones from before are said again, so that what is done does not
 * come again.
 */
export class Acknowledgements {
  readonly #socket: () => Socket | undefined;
  #ids: string[] = [];
  /** The last cumulative acknowledgement of each partition. */
  readonly #upTo = new Map<string, string>();
  #sent: { readonly command: string; readonly atMs: number }[] = [];
  #again: string[] = [];

  constructor(socket: () => Socket | undefined) {
    this.#socket = socket;
  }

  add(id: string): void {
    if (this.#ids.length < waitingMax) this.#ids.push(id);
  }

  addUpTo({ topic, id }: { topic: string; id: string }): void {
    this.#upTo.set(`${partitionIn(id)} ${topic}`, id);
  }

  get isEmpty(): boolean {
    return this.#ids.length + this.#again.length === 0;
  }

  clear(): void {
    this.#ids = [];
    this.#upTo.clear();
    this.#sent = [];
    this.#again = [];
  }

  /** The connection, or a partition's owner, is gone. */
  lost(): void {
    const fromMs = performance.now() - uncertainMs;
    this.#again.push(...this.#sent.filter(({ atMs }) => atMs >= fromMs).map(({ command }) => command));
    this.#sent = [];
  }

  flush(): void {
    const socket = this.#socket();
    if (socket === undefined) return;
    const commands = this.#again;
    for (const messageId of this.#upTo.values()) commands.push(JSON.stringify({ type: 'acknowledgeCumulative', messageId, isPartitionOnly: true }));
    for (let at = 0; at < this.#ids.length; at += idsMax) commands.push(JSON.stringify({ messageIds: this.#ids.slice(at, at + idsMax) }));
    this.#again = [];
    this.#ids = [];
    this.#upTo.clear();
    const atMs = performance.now();
    for (const command of commands) {
      socket.send(command);
      this.#sent.push({ command, atMs });
    }
    if (this.#sent.length > uncertainCommandsMax) this.#sent = this.#sent.slice(-uncertainCommandsMax / 2);
  }
}
