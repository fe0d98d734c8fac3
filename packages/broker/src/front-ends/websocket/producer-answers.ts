import { type EntryId, type LedgerId, messageIdText, noEntry, type Position } from '@daybook/proto';
import type { StoredId } from '../../common/contract/idempotency.ts';
import {
  batchStoredAnswer,
  errorAnswer,
  listedErrorAnswer,
  listedStoredAnswer,
  repeatedAnswer,
  storedAnswer,
  withOriginalId,
} from './answer-frames.ts';
import type { PublishRefusal } from './producer-frame.ts';

/** Which messages of a list an entry holds, by their places. */
interface ListPart {
  readonly list: ListAnswer;
  readonly places: readonly number[];
}

/** What the answer to an entry needs: the context of a single message, or its place in a list. */
export type Echo = string | undefined | ListPart;

function duplicateIdIn(partition: number): string {
  return messageIdText(-1 as LedgerId, noEntry, partition, -1, 0);
}

/** What a list of messages is answered with: one frame, as soon as each of them has its answer. */
export class ListAnswer {
  readonly #contexts: readonly (string | undefined)[];
  readonly #answers: string[];
  readonly #hasBatchReceipts: boolean;
  readonly #asksForBatchReceipts: boolean;
  #missingCount: number;
  /** One answer stands for a batch, whose other places stay empty. */
  #hasSharedAnswers = false;

  constructor(contexts: readonly (string | undefined)[], hasBatchReceipts = false) {
    this.#hasBatchReceipts = hasBatchReceipts && contexts.every((context) => context === undefined);
    this.#asksForBatchReceipts = hasBatchReceipts;
    this.#contexts = contexts;
    this.#answers = new Array(contexts.length).fill('');
    this.#missingCount = contexts.length;
  }

  /** Undefined while an answer is missing. */
  get frame(): string | undefined {
    if (this.#missingCount > 0) return undefined;
    return `[${(this.#hasSharedAnswers ? this.#answers.filter((answer) => answer !== '') : this.#answers).join(',')}]`;
  }

  refuse(place: number, refusal: PublishRefusal): void {
    this.#answer(place, listedErrorAnswer(refusal));
  }

  /** The messages at these places are in one entry, in this order. */
  stored(places: readonly number[], { ledgerId, entryId }: Position, partition: number): void {
    const isBatch = places.length > 1 && entryId >= 0;
    const first = places[0] as number;
    if (isBatch && this.#hasBatchReceipts && places.at(-1) === first + places.length - 1) {
      this.#answers[first] = batchStoredAnswer(messageIdText(ledgerId, entryId, partition, 0, places.length), places.length);
      this.#missingCount -= places.length;
      this.#hasSharedAnswers = true;
      return;
    }
    for (let index = 0; index < places.length; index++) {
      const place = places[index] as number;
      const id = messageIdText(ledgerId, entryId, partition, isBatch ? index : -1, isBatch ? places.length : 0);
      this.#answer(place, listedStoredAnswer(id, this.#contexts[place], entryId < 0));
    }
  }

  /** Programs that ask for batch receipts know a duplicate by the id -1:-1, so they get the original's id beside that. */
  repeated(place: number, original: StoredId): void {
    const id = messageIdText(...original);
    if (!this.#asksForBatchReceipts) this.#answer(place, listedStoredAnswer(id, this.#contexts[place], true));
    else this.#answer(place, withOriginalId(listedStoredAnswer(duplicateIdIn(original[2]), this.#contexts[place], true), id));
  }

  /** The message was stored from an earlier connection, which lost its receipt. */
  found(place: number, messageId: string): void {
    this.#answer(place, listedStoredAnswer(messageId, this.#contexts[place]));
  }

  failed(places: readonly number[], text: string): void {
    for (const place of places) this.refuse(place, { code: 8, text, context: this.#contexts[place] });
  }

  #answer(place: number, answer: string): void {
    this.#answers[place] = answer;
    this.#missingCount--;
  }
}

/**
 * What the clients of a producer's socket are told, and what they still wait for. Single messages are answered in the order they were published in, lists in the order
 * they came in.
 */
export class ProducerAnswers {
  readonly #send: (octets: string) => void;
  #lists: Pick<ListAnswer, 'frame'>[] = [];

  constructor(send: (octets: string) => void) {
    this.#send = send;
  }

  stored(echo: Echo, ledgerId: LedgerId, entryId: EntryId, partition: number): void {
    if (typeof echo !== 'object') {
      this.#send(storedAnswer(ledgerId, entryId, partition, echo));
      return;
    }
    echo.list.stored(echo.places, { ledgerId, entryId }, partition);
    this.#sendLists();
  }

  /** The message repeats an idempotency key. Such a message has an entry of its own. */
  repeated(echo: Echo, original: StoredId): void {
    if (typeof echo !== 'object') {
      this.#send(repeatedAnswer(messageIdText(...original), echo));
      return;
    }
    echo.list.repeated(echo.places[0] as number, original);
    this.#sendLists();
  }

  /** Lists that wait for their answer, or for that of one before them. */
  get listsCount(): number {
    return this.#lists.length;
  }

  /** A message that is not published: it is answered at once. */
  refuse(refusal: PublishRefusal): void {
    this.#send(errorAnswer(refusal));
  }

  /** A list came. What is not refused follows as unanswered entries. */
  begin(list: ListAnswer): void {
    this.#lists.push(list);
  }

  /** A list that cannot be read: answered when its turn comes, so that a client can tell which one it was. */
  refuseList(refusal: PublishRefusal): void {
    this.#lists.push({ frame: errorAnswer(refusal) });
    this.#sendLists();
  }

  /** Nothing more of the list follows. */
  end(): void {
    this.#sendLists();
  }

  failed(echo: Echo, text: string): void {
    if (typeof echo !== 'object') {
      this.#send(errorAnswer({ code: 8, text, context: echo }));
      return;
    }
    echo.list.failed(echo.places, text);
    this.#sendLists();
  }

  #sendLists(): void {
    for (let frame = this.#lists[0]?.frame; frame !== undefined; frame = this.#lists[0]?.frame) {
      this.#lists.shift();
      this.#send(frame);
    }
  }
}
