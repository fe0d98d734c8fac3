import type { Position } from '@daybook/proto';
import { Queue } from '@daybook/runtime/internal';
import type { HashRange } from '../../../common/contract/scalable-topics.ts';
import type { Schema } from '../../../common/contract/schemas.ts';
import { segmentHashOf } from '../../../common/rules/segment-layout.ts';
import { positionText } from '../../../storage/managed-ledger-api.ts';
import type { OutboundEntry, RemoteListener, RemoteProducer } from '../remote-link.ts';
import { isRefusalOf } from './errors.ts';

interface Send {
  readonly position: Position | undefined;
  state: 'sent' | 'stored' | 'known' | 'failed' | 'refused';
}

interface Target {
  readonly hashRange: HashRange;
  readonly producer: RemoteProducer;
  readonly unconfirmed: Queue<Send>;
}

/**
 * Sends one segment's entries to those segments of a remote topic that share its hashes. Each cluster has its own layout, so
 * an entry is routed again by its key. Receipts are passed on in the order of sending.
 */
export class SegmentProducers implements RemoteProducer {
  /** By ascending hash range. */
  readonly #targets: Target[] = [];
  readonly #sends = new Queue<Send>();
  readonly #storedAhead: Set<string>;
  #listener: RemoteListener | undefined;
  #failure: Error | undefined;

  /** `storedAhead` outlives this producer: the entries that were stored behind a failed one. A child segment would not recognize them. */
  constructor(storedAhead: Set<string>) {
    this.#storedAhead = storedAhead;
  }

  /** Call it in the order of the hash ranges. */
  async add(hashRange: HashRange, open: (listener: RemoteListener) => Promise<RemoteProducer>): Promise<void> {
    const unconfirmed = new Queue<Send>();
    const producer = await open({
      confirmed: (isKnownPosition) => {
        (unconfirmed.shift() as Send).state = isKnownPosition ? 'known' : 'stored';
        this.#report();
      },
      writable: () => this.#listener?.writable(),
      failed: (error, isRefused) => {
        this.#failure ??= error;
        // A sealed segment refuses an entry that its children will take.
        for (let send = unconfirmed.shift(), isOldest = true; send !== undefined; send = unconfirmed.shift(), isOldest = false)
          send.state = isOldest && isRefused && this.#failure === error && !isRefusalOf('terminated', error) ? 'refused' : 'failed';
        this.#report();
      },
    });
    this.#targets.push({ hashRange, producer, unconfirmed });
  }

  /** Throws if a segment's producer has failed meanwhile. */
  start(listener: RemoteListener): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#listener = listener;
  }

  get description(): string {
    return this.#first.description;
  }

  get entryBytesMax(): number {
    return this.#first.entryBytesMax;
  }

  get isWritable(): boolean {
    return this.#failure === undefined && this.#targets.every(({ producer }) => producer.isWritable);
  }

  send(entry: OutboundEntry): void {
    const { position, key } = entry;
    const isDone = position === undefined || (this.#storedAhead.size > 0 && this.#storedAhead.delete(positionText(position)));
    const send: Send = { position, state: isDone ? 'stored' : this.#failure === undefined ? 'sent' : 'failed' };
    this.#sends.push(send);
    if (send.state !== 'sent') {
      queueMicrotask(() => this.#report());
      return;
    }
    const hash = key === undefined ? 0 : segmentHashOf(key);
    const target = this.#targets.find(({ hashRange }) => hash <= hashRange.end) ?? (this.#targets.at(-1) as Target);
    target.unconfirmed.push(send);
    target.producer.send(entry);
  }

  schemaVersion(schema: Schema): Promise<Uint8Array> {
    return this.#first.schemaVersion(schema);
  }

  latestSchema(): Promise<Schema | undefined> {
    return this.#first.latestSchema();
  }

  close(): void {
    this.#listener = undefined;
    for (const { producer } of this.#targets) producer.close();
    for (let send = this.#sends.shift(); send !== undefined; send = this.#sends.shift())
      if (send.position !== undefined && (send.state === 'stored' || send.state === 'known')) this.#storedAhead.add(positionText(send.position));
  }

  get #first(): RemoteProducer {
    return (this.#targets[0] as Target).producer;
  }

  /** A failure is reported once the other segments have responded. */
  #report(): void {
    while (this.#sends.first?.state === 'stored' || this.#sends.first?.state === 'known') {
      const { state } = this.#sends.shift() as Send;
      this.#listener?.confirmed(state === 'known');
    }
    const listener = this.#listener;
    if (listener === undefined || this.#failure === undefined || this.#targets.some(({ unconfirmed }) => unconfirmed.first !== undefined)) return;
    const isRefused = this.#sends.first?.state === 'refused';
    this.close();
    listener.failed(this.#failure, isRefused);
  }
}
