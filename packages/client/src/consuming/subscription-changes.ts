import { badArgument, ClientError } from '../base/errors.ts';
import { within } from '../base/time-limit.ts';
import type { CallOptions } from '../base/types.ts';
import { ReceivedMessage } from '../messages/message.ts';
import type { Commands } from '../sockets/commands.ts';
import type { Connection } from '../sockets/connection.ts';

/** Close codes of the broker. */
const commandRefused = 4008;
const commandFailed = [4003, commandRefused];
const subscriptionDeleted = 4405;

export type SeekTarget = 'earliest' | 'latest' | Date | { id: string };

interface Waiter {
  resolve(): void;
  reject(error: ClientError): void;
}

export interface SubscriptionChangesParts {
  readonly subscription: string;
  readonly timeoutMs: number;
  readonly connection: Connection;
  readonly commands: Commands;
  /** Sends the consumer's acknowledgements and reports. */
  flush(): void;
}

/** A consumer's seek and unsubscribe, which a broker may answer by closing the channel. */
export class SubscriptionChanges {
  readonly #parts: SubscriptionChangesParts;
  #seek: (Waiter & { readonly text: string; readonly hasMessageId: boolean }) | undefined;
  #unsubscribe: Waiter | undefined;

  constructor(parts: SubscriptionChangesParts) {
    this.#parts = parts;
  }

  /** The command of the seek in progress, which a new connection repeats. */
  get pendingSeek(): string | undefined {
    return this.#seek?.text;
  }

  async seek(to: SeekTarget, options: CallOptions): Promise<void> {
    const { connection, subscription, timeoutMs, flush } = this.#parts;
    const { id, topic, getTime } = Object(to) as { id?: string; topic?: string; getTime?: () => number };
    const place = getTime?.call(to) ?? ReceivedMessage.behind(to)?.deliveryId ?? id ?? (typeof to === 'string' ? to : '');
    if (place === '' || Number.isNaN(place)) throw badArgument(`seek to 'earliest', 'latest', a valid Date or a message, not to ${to}`);
    await connection.ready(options);
    if (ReceivedMessage.behind(to)?.owner.isForeign?.()) throw foreignMessage();
    if (this.#seek !== undefined) throw badArgument('a seek is already in progress: wait for it to finish');
    const target = typeof place === 'number' ? { publishTime: place } : { messageId: place, topic };
    const text = JSON.stringify({ type: 'seek', ...target, staysOpen: true });
    const done = new Promise<void>((resolve, reject) => {
      this.#seek = { text, hasMessageId: id !== undefined, resolve, reject };
    });
    // A seek to a message leaves the other topics where they are.
    flush();
    connection.socket?.send(text);
    const late = () => `the seek on ${subscription} timed out and may or may not take effect${connection.trouble}`;
    await within(done, { timeoutMs, ...options }, late).finally(() => {
      this.#seek = undefined;
    });
  }

  /** The consumer must be connected. */
  async unsubscribe(options: CallOptions): Promise<void> {
    const { commands, subscription } = this.#parts;
    const { timeoutMs = this.#parts.timeoutMs } = options;
    const done = new Promise<void>((resolve, reject) => {
      this.#unsubscribe = { resolve, reject };
      // Only a refusal has a response. Success closes the channel.
      commands.send({ type: 'unsubscribe' }, timeoutMs).catch(({ code, message }: ClientError) => {
        if (code !== 'REFUSED') return;
        this.#unsubscribe = undefined;
        reject(new ClientError(code, message, commandRefused));
      });
    });
    await within(done, { ...options, timeoutMs }, () => `unsubscribe timed out: ${subscription} may still exist`);
  }

  seekAnswered(errorMsg: string | undefined): void {
    if (errorMsg) this.#seek?.reject(new ClientError('REFUSED', errorMsg, commandRefused));
    else this.#seek?.resolve();
    this.#seek = undefined;
  }

  /** Earlier message ids are invalid. */
  forgetIds(): void {
    if (!this.#seek?.hasMessageId) return;
    this.#seek.reject(foreignMessage());
    this.#seek = undefined;
  }

  /** Says what the close of the channel has answered, if anything. */
  lost({ status = 0, message }: ClientError): 'unsubscribed' | 'refused' | undefined {
    if (status === subscriptionDeleted && this.#unsubscribe !== undefined) {
      this.#unsubscribe.resolve();
      return 'unsubscribed';
    }
    const asked = this.#unsubscribe ?? this.#seek;
    if (!commandFailed.includes(status) || asked === undefined) return undefined;
    asked.reject(new ClientError('REFUSED', message, status));
    this.#unsubscribe = undefined;
    this.#seek = undefined;
    return 'refused';
  }

  ended(error: ClientError): void {
    this.#unsubscribe?.reject(error);
    this.#seek?.reject(error);
  }
}

function foreignMessage(): ClientError {
  return new ClientError('REFUSED', 'the message is from another cluster, or from an earlier topic or subscription of this name');
}
