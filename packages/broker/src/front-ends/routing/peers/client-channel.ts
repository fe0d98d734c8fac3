import type { Turn } from '../../shared/earlier-sessions.ts';
import { Refused } from '../../shared/error-mapping.ts';
import { type Attachment, type Ending, ownerLost } from '../topic-owner.ts';
import type { Channel, PeerConnection } from './peer-connection.ts';
import { type Body, type Handlers, type MessageName, type OpenChannel, type Result, serviceChannel } from './peer-messages.ts';

const openTimeoutMs = 5000;

/** The client's end of a producer's or consumer's channel. Either opening fails or `ended` may be called, never both. */
export class ClientChannel {
  readonly #connection: PeerConnection;
  readonly #address: OpenChannel;
  readonly #signal: Attachment['signal'];
  readonly #ended: (ending: Ending) => void;
  readonly #abandon = (): void => this.close(true);
  #isConfirmed = false;
  #ending: Ending | undefined;

  constructor(connection: PeerConnection, { topic, create, signal }: Attachment, turn: Turn | undefined, ended: (ending: Ending) => void) {
    this.#connection = connection;
    this.#address = { channelId: connection.nextId(), topic: topic.full, create, turn };
    this.#signal = signal;
    this.#ended = ended;
  }

  async open<N extends 'openProducer' | 'openConsumer'>(
    name: N,
    body: Omit<Body<N>, keyof OpenChannel>,
    handlers: Handlers,
    delivered?: Channel['delivered'],
  ): Promise<void> {
    if (this.#signal.aborted) return;
    this.#signal.addEventListener('abort', this.#abandon);
    this.#connection.channels.set(this.#address.channelId, {
      handlers: { ...handlers, ended: (ending) => this.#end(ending) },
      delivered,
      lost: () => this.#end(ownerLost),
    });
    try {
      await this.#connection.call(serviceChannel, name, { ...this.#address, ...body } as Body<N>, { timeoutMs: openTimeoutMs });
    } catch (error) {
      if (this.#isConfirmed) return;
      this.close(true);
      throw error;
    }
    if (this.#isConfirmed) return;
    if (this.#ending?.kind === 'moved') throw new Refused(503, this.#ending.reason);
    this.confirm();
    if (this.#ending !== undefined) this.#ended(this.#ending);
  }

  /** The owner has accepted the channel. */
  confirm(): void {
    if (!this.#isConfirmed && this.#connection.channels.has(this.#address.channelId)) this.#count(1);
    this.#isConfirmed = true;
  }

  send<N extends MessageName>(name: N, body: Body<N>, attachments?: readonly Uint8Array[]): void {
    this.#connection.send(this.#address.channelId, name, body, attachments);
  }

  call<N extends MessageName>(name: N, body: Body<N>): Promise<Result<N>> {
    return this.#connection.call(this.#address.channelId, name, body);
  }

  close(isClean: boolean): void {
    if (this.#remove()) this.send('close', { isClean });
  }

  #end(ending: Ending): void {
    this.#remove();
    this.#ending = ending;
    if (this.#isConfirmed) this.#ended(ending);
  }

  #remove(): boolean {
    this.#signal.removeEventListener('abort', this.#abandon);
    const wasOpen = this.#connection.channels.delete(this.#address.channelId);
    if (wasOpen && this.#isConfirmed) this.#count(-1);
    return wasOpen;
  }

  #count(change: number): void {
    const { channelCounts } = this.#connection;
    const count = (channelCounts.get(this.#address.topic) ?? 0) + change;
    if (count > 0) channelCounts.set(this.#address.topic, count);
    else channelCounts.delete(this.#address.topic);
  }
}
