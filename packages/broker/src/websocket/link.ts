import type { TopicName } from '@daybook/proto';
import type { Caller } from '../contract/topic.js';
import type { CloseCode } from '../front-end/close-codes.js';
import type { ClientSession, SessionHandler } from './session-socket.js';

/** The socket that several topics share, as each of them sees it. */
export interface LinkOwner {
  readonly session: ClientSession;
  /** A frame for the client. */
  sent(link: Link, octets: string, isBinary: boolean): void;
  /** It takes frames from the client again, or does not for now: see {@link Link.isHeld}. */
  heldChanged(link: Link): void;
  /** Its topic is served by another broker, or it cannot go on: the reason is meant for the client. */
  lost(link: Link, code: CloseCode, reason: string): void;
}

/** What takes the client's frames for one topic. */
export type LinkHandler = Pick<SessionHandler, 'isReady' | 'message' | 'binaryMessage' | 'writable' | 'closed'>;

/** One topic's part of a socket that has several: to its producer or consumer it looks like a socket of its own. */
export class Link implements ClientSession {
  readonly topic: TopicName;
  /** Its producer or consumer: here, or at the end of a socket to another broker. */
  handler: LinkHandler | undefined;
  readonly #owner: LinkOwner;
  #isHeld = false;
  #isEnded = false;

  constructor(owner: LinkOwner, topic: TopicName) {
    this.#owner = owner;
    this.topic = topic;
  }

  get caller(): Caller {
    return this.#owner.session.caller;
  }

  get isEnded(): boolean {
    return this.#isEnded || this.#owner.session.isEnded;
  }

  get wasCut(): boolean {
    return this.#owner.session.wasCut;
  }

  get isWritable(): boolean {
    return this.#owner.session.isWritable;
  }

  /** True while it takes no frames. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  send(octets: string): void {
    if (!this.isEnded) this.#owner.sent(this, octets, false);
  }

  sendBinary(octets: string): void {
    if (!this.isEnded) this.#owner.sent(this, octets, true);
  }

  hold(): void {
    this.#setHeld(true);
  }

  release(): void {
    this.#setHeld(false);
  }

  close(code: CloseCode, reason: string): void {
    if (this.isEnded) return;
    this.end();
    this.#owner.lost(this, code, reason);
  }

  /** From the side of the shared socket: nothing comes from it any more. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.handler?.closed();
  }

  #setHeld(isHeld: boolean): void {
    if (this.#isHeld === isHeld || this.#isEnded) return;
    this.#isHeld = isHeld;
    this.#owner.heldChanged(this);
  }
}
