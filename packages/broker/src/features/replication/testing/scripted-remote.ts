import { decodeMessage, type StoredMessage } from '@daybook/proto';
import type { Schema } from '../../../common/contract/schemas.ts';
import { remoteErrors } from '../remote/errors.ts';
import type { OutboundEntry, RemoteLink, RemoteListener, RemoteProducer, RemoteProducerRequest } from '../remote-link.ts';

/** A remote cluster that deduplicates by producer name and source position, as Pulsar does. A test decides when it responds. */
export class ScriptedRemote implements RemoteLink {
  readonly stored: StoredMessage[] = [];
  readonly producerNames = new Set<string>();
  /** Thrown at each new producer. */
  refusal: Error | undefined;
  /** Sends wait for {@link confirm}. */
  isHolding = false;
  registerSchema: (schema: Schema) => Promise<Uint8Array> = async () => new Uint8Array(8);
  #current: { readonly name: string; readonly listener: RemoteListener; readonly waiting: OutboundEntry[] } | undefined;
  readonly #highest = new Map<string, number>();

  get texts(): string[] {
    return this.stored.map(({ payload }) => payload.toString());
  }

  get waitingCount(): number {
    return this.#current?.waiting.length ?? 0;
  }

  async openProducer({ producerName: name }: RemoteProducerRequest, listener: RemoteListener): Promise<RemoteProducer> {
    if (this.refusal !== undefined) throw this.refusal;
    const current = { name, listener, waiting: [] as OutboundEntry[] };
    this.#current = current;
    this.producerNames.add(name);
    return {
      description: 'scripted',
      entryBytesMax: 10_000,
      isWritable: true,
      send: (entry) => {
        if (current.waiting.push(entry) === 1 && !this.isHolding) queueMicrotask(() => this.confirm());
      },
      schemaVersion: (schema) => this.registerSchema(schema),
      latestSchema: async () => undefined,
      close: () => {
        if (this.#current === current) this.#current = undefined;
      },
    };
  }

  confirm(count = Number.POSITIVE_INFINITY): void {
    const current = this.#current;
    for (const entry of current?.waiting.splice(0, count) ?? []) {
      const isStored = this.#store(current?.name ?? '', entry);
      if (this.#current === current) current?.listener.confirmed(!isStored);
    }
  }

  /** Ends the producer, with the sends that wait. */
  fail(error: Error = remoteErrors.UNREACHABLE('b', 'cut')): void {
    this.#current?.listener.failed(error, false);
  }

  /** Refuses the oldest waiting send, and stores those behind it. */
  refuseOldest(): void {
    const current = this.#current;
    for (const entry of current?.waiting.splice(1) ?? []) this.#store(current?.name ?? '', entry);
    current?.listener.failed(remoteErrors.REFUSED('b', 'NotAllowedError', 'too large', { cause: 'NotAllowedError' }), true);
  }

  /** As if the source had sent up to this ledger, and had then been rolled back. */
  pretendReceived(ledgerId: number): void {
    for (const name of this.producerNames) this.#highest.set(name, ledgerId * 2 ** 24);
  }

  close(): void {}

  #store(name: string, { parts, position }: OutboundEntry): boolean {
    if (position !== undefined) {
      const rank = position.ledgerId * 2 ** 24 + position.entryId;
      if (rank <= (this.#highest.get(name) ?? -1)) return false;
      this.#highest.set(name, rank);
    }
    this.stored.push(decodeMessage(Buffer.concat(parts)));
    return true;
  }
}
