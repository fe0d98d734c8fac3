import { Queue } from '@daybook/runtime/internal';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';
import { closeCodes } from '../shared/close-codes.ts';
import { jsonText } from '../shared/octet-texts.ts';
import type { SessionRights } from '../shared/session-rights.ts';
import { binaryTrailerOf, type Downloads } from './downloads.ts';
import type { ClientSession, SessionHandler, TooLargeMessage } from './session-socket.ts';

/** The client gets credit in steps of this. */
const creditStepBytes = 32 * 1024;
/** The memory of a waiting frame beside its bytes. */
const frameOverheadBytes = 128;

/** What a client has sent on a channel. `bytes` counts against its credit. */
export type ChannelInput =
  | { readonly kind: 'text' | 'binary'; readonly data: Buffer; readonly bytes: number }
  | { readonly kind: 'too-large'; readonly message: TooLargeMessage; readonly bytes: number }
  | { readonly kind: 'close'; readonly bytes: 0 };

/** The connection, as its channels see it. */
export interface ChannelHost {
  readonly session: ClientSession;
  /** Undefined for a client that answers no probes. */
  readonly downloads: Downloads | undefined;
  /** So many more bytes, or fewer, wait in the channels. */
  queued(bytes: number): void;
  /** {@link Channel.writable} has to be called when the socket takes more. */
  blocked(channel: Channel): void;
  ended(channel: Channel): void;
}

/** One producer, consumer or reader of a multiplexed connection. While it takes no input, that waits here and the others go on. */
export class Channel implements ClientSession {
  readonly id: number;
  readonly caller: Caller;
  wasCut = false;
  wasClosedByClient = false;
  isDismissed = false;
  isEnded = false;
  rights: SessionRights | undefined;
  uses: readonly ConnectionUse[] = [];
  /** Called once, when it ends. */
  onEnded: (() => void) | undefined;
  readonly #host: ChannelHost;
  readonly #textTrailer: string;
  readonly #binaryTrailer: string;
  #handler: SessionHandler | undefined;
  /** What the handler has sent before the channel was confirmed. */
  #early: (() => void)[] | undefined = [];
  #waiting: Queue<ChannelInput> | undefined;
  #holds = 0;
  #isDraining = false;
  #uncreditedBytes = 0;

  constructor(host: ChannelHost, id: number, caller: Caller) {
    this.#host = host;
    this.id = id;
    this.caller = caller;
    this.#textTrailer = `#${id}`;
    this.#binaryTrailer = binaryTrailerOf(id);
  }

  get memory(): MemoryAccount {
    return this.#host.session.memory;
  }

  get isWritable(): boolean {
    if (this.#host.session.isWritable) return this.#host.downloads?.hasRoomFor(this) !== false;
    if (!this.isEnded) this.#host.blocked(this);
    return false;
  }

  /** `confirmation`: the frame that tells the client. */
  open(handler: SessionHandler, confirmation: string): void {
    const early = this.#early ?? [];
    this.#handler = handler;
    this.#early = undefined;
    this.#host.session.send(confirmation);
    for (const task of early) task();
    this.#drain();
  }

  send(octets: string): void {
    if (this.#early !== undefined) this.#early.push(() => this.send(octets));
    else if (!this.isEnded && !this.#host.downloads?.defers(this, octets, true)) this.#host.session.send(octets + this.#textTrailer);
  }

  sendBinary(octets: string): void {
    if (this.#early !== undefined) this.#early.push(() => this.sendBinary(octets));
    else if (!this.isEnded && !this.#host.downloads?.defers(this, octets, false)) this.#host.session.sendBinary(octets + this.#binaryTrailer);
  }

  hold(reason: number): void {
    this.#holds |= reason;
  }

  release(reason: number): void {
    if ((this.#holds & reason) === 0) return;
    this.#holds &= ~reason;
    this.#drain();
  }

  close(code: number, reason: string): void {
    if (this.#early !== undefined) this.#early.push(() => this.close(code, reason));
    else this.#closeNow(code, reason);
  }

  /** Ends it at once, as a broken connection would. */
  destroy(): void {
    this.wasCut ||= !this.isEnded;
    this.#closeNow(closeCodes.serviceRestart, 'the channel was aborted');
  }

  writable(): void {
    if (!this.isEnded) this.#handler?.writable();
  }

  /** The input's buffer is good until the call returns. */
  received(input: ChannelInput): void {
    this.wasClosedByClient ||= input.kind === 'close';
    if (input.kind === 'close' && this.#handler === undefined) {
      this.#closeNow(1000, '');
      return;
    }
    if (this.#waiting === undefined && this.#isReady) {
      this.#process(input);
      return;
    }
    this.#waiting ??= new Queue();
    this.#waiting.push('data' in input ? { ...input, data: Buffer.from(input.data) } : input);
    this.#host.queued(memoryOf(input));
    // A close does not wait for a topic that takes nothing.
    if (input.kind === 'close') this.#drain();
  }

  /** Ends the channel without sending the client a frame. */
  end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    const dropped = this.#waiting?.takeAll() ?? [];
    this.#waiting = this.#early = undefined;
    this.rights?.stop();
    this.#handler?.closed();
    this.#host.ended(this);
    this.onEnded?.();
    this.#host.queued(-dropped.reduce((sum, input) => sum + memoryOf(input), 0));
  }

  get #isReady(): boolean {
    return this.#holds === 0 && this.#handler?.isReady === true;
  }

  #closeNow(code: number, reason: string): void {
    if (!this.isEnded) this.#host.session.send(`{"close":${this.id},"code":${code},"reason":${jsonText(reason)}}`);
    this.end();
  }

  #drain(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    let freedBytes = 0;
    for (let next = this.#waiting?.first; next !== undefined && (next.kind === 'close' || this.#isReady); next = this.#waiting?.first) {
      this.#waiting?.shift();
      freedBytes += memoryOf(next);
      this.#process(next);
    }
    if (this.#waiting?.length === 0) this.#waiting = undefined;
    this.#isDraining = false;
    this.#credit();
    if (freedBytes > 0) this.#host.queued(-freedBytes);
  }

  #process(input: ChannelInput): void {
    if (input.kind === 'close') this.#closeNow(1000, '');
    else if (input.kind === 'too-large') this.#handler?.tooLargeMessage(input.message);
    else if (input.kind === 'text') this.#handler?.message(input.data);
    else this.#handler?.binaryMessage(input.data);
    this.#uncreditedBytes += input.bytes;
    this.#credit();
  }

  /** Only while the channel takes more: what the client sends next would otherwise wait here, in memory that all channels share. */
  #credit(): void {
    if (this.#uncreditedBytes < creditStepBytes || this.isEnded || !this.#isReady) return;
    this.#host.session.send(`{"credit":${this.id},"bytes":${this.#uncreditedBytes}}`);
    this.#uncreditedBytes = 0;
  }
}

function memoryOf(input: ChannelInput): number {
  return frameOverheadBytes + ('data' in input ? input.data.length : 'message' in input ? input.message.end.length : 0);
}
