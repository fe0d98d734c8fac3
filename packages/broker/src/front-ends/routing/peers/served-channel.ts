import type { Delivery } from '../../../common/contract/topic.ts';
import type { Opening } from '../routes.ts';
import type { Ending } from '../topic-owner.ts';
import type { Body, Handlers, MessageName } from './peer-messages.ts';

/** The owner's end of a channel. */
export interface ServedChannel {
  send<N extends MessageName>(name: N, body: Body<N>, attachments?: readonly Uint8Array[]): void;
  /** For entries that other channels get too. */
  deliverShared(deliveries: readonly Delivery[]): void;
  /** Closes the session, and tells the other broker why. */
  end(ending: Ending): void;
}

/** A producer or consumer that this broker runs for a client of another one. */
export interface ServedSession {
  readonly handlers: Handlers;
  /** Resolves with the owner's id if that is not this broker. */
  open(how: Opening): Promise<string | undefined>;
  /** Calls `done` when the topic has taken all that the client has sent. */
  drain?(done: () => void): void;
  close(isClean: boolean): void;
  /** The other broker is gone, which says nothing about its client. {@link close} follows. */
  peerLost?(): void;
}
