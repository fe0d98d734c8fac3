import { decodeMessage, type Position, protoErrors, type StoredMessage } from '@daybook/proto';
import type { CondensedBatch, Delivery } from '../../../common/contract/topic.ts';
import { Subject } from '../../../common/filters/message-filter.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';

/** Undefined: these bytes are no message. */
export function messageIn(entry: StoredEntry): StoredMessage | undefined {
  if (entry instanceof DecodedEntry) return entry.message;
  try {
    return decodeMessage(entry.payload);
  } catch (error) {
    if (protoErrors.MESSAGE_MALFORMED.is(error)) return undefined;
    throw error;
  }
}

/** An entry that is decoded once for everything that looks at it. */
export class DecodedEntry implements StoredEntry {
  readonly position: Position;
  readonly payload: Buffer;
  readonly message: StoredMessage | undefined;
  /** Set if it goes to many consumers. */
  encodings: string[] | undefined;
  /** What all readers get of it, once the first has. */
  delivery: Delivery | undefined;
  condensed: CondensedBatch | undefined;
  #subject: Subject | undefined;

  constructor(entry: StoredEntry) {
    this.position = entry.position;
    this.payload = entry.payload;
    this.message = messageIn(entry);
  }

  /** Of an entry that is no batch. */
  get subject(): Subject {
    this.#subject ??= new Subject(this.message?.metadata ?? { properties: [] });
    return this.#subject;
  }
}

const nothing: readonly number[] = [];

/** An entry that was read, and perhaps goes out. */
export class EntryDelivery implements Delivery {
  readonly entry: StoredEntry;
  redeliveryCount = 0;
  messagesCount = 1;
  acknowledgedIndexes: readonly number[] = nothing;
  mustRunAlone = false;
  /** Set by the key gate: the keys of the messages that may go out, by their indexes. An entry that goes out whole has the index -1. */
  admitted: ReadonlyMap<number, string | undefined> | undefined;
  #message: StoredMessage | undefined;
  #isDecoded = false;

  constructor(entry: StoredEntry) {
    this.entry = entry;
  }

  get encodings(): string[] | undefined {
    return this.entry instanceof DecodedEntry ? this.entry.encodings : undefined;
  }

  get condensed(): CondensedBatch | undefined {
    return this.entry instanceof DecodedEntry ? this.entry.condensed : undefined;
  }

  get message(): StoredMessage | undefined {
    if (!this.#isDecoded) this.#message = messageIn(this.entry);
    this.#isDecoded = true;
    return this.#message;
  }
}
