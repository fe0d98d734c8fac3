import type { TopicName } from '@daybook/proto';
import { comparePositions, decodeMessage, entryId, ledgerId, parseTopicName } from '@daybook/proto';
import type { DeadLetterPublisher, Letter, MessageRef, Sender } from '../../../common/contract/dead-letters.ts';
import type { Work } from '../../../common/contract/work.ts';
import { bytesOf, lettersIn, refText, withFailure } from '../../../common/payloads/letter-format.ts';
import { noteLetterTopic } from '../../../common/rules/letter-topics.ts';
import type { Cursor, ManagedLedger } from '../../../storage/managed-ledger-api.ts';
import { positionText } from '../../../storage/managed-ledger-api.ts';
import { cancellationOf } from '../jobs/cancelled-jobs.ts';

/** Bounds of one move. A single larger message moves alone. */
export const lettersAtOnceMax = 100;
export const letterBytesMax = 4 * 1024 * 1024;

/** So many chunks of a partly moved message are noted in the cursor. */
const notedChunksMax = 1000;
/** Further moves make no difference to one call of {@link MessageMover.move}. */
export const movesLookedAtMax = lettersAtOnceMax + notedChunksMax;

export interface Move {
  readonly position: MessageRef;
  readonly target: TopicName;
  /** Set for a whole batch whose messages move a few at a time. */
  readonly batchSize?: number | undefined;
  /** The next move is part of the same message. */
  readonly isLeadingChunk?: boolean;
}

export interface MessageMoverParts {
  readonly work: Work;
  readonly sender: Sender;
  readonly letterbox: DeadLetterPublisher;
  readonly log: Pick<ManagedLedger, 'readOne' | 'ledgers'>;
  /** Its properties record the messages in flight. */
  readonly cursor: Cursor;
  readonly stop: AbortSignal;
  /** False for a message that was acknowledged, or whose subscription was reset, while it waited. */
  isWanted(position: MessageRef): boolean;
  /** Why a dead letter has failed. Absent for a redrive. */
  reasonOf?(position: MessageRef): string;
  /** Acknowledges messages that are in the target now. */
  moved(positions: readonly MessageRef[]): Promise<void> | void;
}

/** The name of a cursor property for a message in flight; its value is the batch size, or 1 for a leading chunk. Persisted. */
const inFlightName = /^daybook\.letter:(\d+):(\d+)(?:#(\d+))?:(.+)$/s;

export const isMoveNote = (name: string): boolean => inFlightName.test(name);

/** The chunks from `start` on that complete the message before it. */
function restOfMessage(moves: readonly Move[], start: number): Move[] {
  let end = start;
  while (moves[end - 1]?.isLeadingChunk && end - start < notedChunksMax) end++;
  return moves.slice(start, end);
}

/**
 * Moves messages to another topic in three durable steps: note them in the cursor, store them in the target, then
 * acknowledge them and clear the note. After a failure or crash, noted messages are looked for in the target before
 * they are sent again. The rest of a chunked message stays noted between moves, so that the next owner completes it.
 */
export class MessageMover {
  readonly #parts: MessageMoverParts;
  /** False while none of the noted messages can be in the target. */
  #isInDoubt = true;
  #generation = 0;

  constructor(parts: MessageMoverParts) {
    // Each owner opens a new ledger, and ledger ids only rise.
    const epoch = parts.log.ledgers().at(-1)?.ledgerId ?? 0;
    this.#parts = { ...parts, sender: { ...parts.sender, epoch } };
  }

  /** Messages that may be in their target already. They have to be moved before any others. */
  get inFlight(): Move[] {
    return [...this.#parts.cursor.properties].flatMap(([name, size]) => {
      const [, ledger, entry, index, target] = inFlightName.exec(name) ?? [];
      if (target === undefined) return [];
      const batch = index === undefined ? undefined : { index: Number(index), size: Number(size) };
      const position = { ledgerId: ledgerId(Number(ledger)), entryId: entryId(Number(entry)), batch };
      return { position, target: parseTopicName(target), isLeadingChunk: batch === undefined && size === 1n };
    });
  }

  /** Moves the first of `moves`, which share one target, and returns how many are done. */
  async move(moves: readonly Move[]): Promise<number> {
    const { position, target, batchSize: size } = moves[0] as Move;
    if (size === undefined) {
      const end = moves.findIndex(({ batchSize }) => batchSize !== undefined);
      return this.#move(end < 0 ? moves : moves.slice(0, end));
    }
    const { cursor, isWanted } = this.#parts;
    const indexes = isWanted(position) ? cursor.unacknowledgedPart(position, size, { countMax: lettersAtOnceMax }) : [];
    if (indexes.length === 0) return 1;
    await this.#move(indexes.map((index) => ({ position: { ...position, batch: { index, size } }, target })));
    return 0;
  }

  async #move(moves: readonly Move[]): Promise<number> {
    const { letterbox, sender, cursor, moved, isWanted, stop } = this.#parts;
    const { target } = moves[0] as Move;
    const generation = this.#generation;
    const isCancelled = (): boolean => stop.aborted || generation !== this.#generation;
    const inDoubt = new Set(this.#isInDoubt ? this.inFlight.map(({ position }) => refText(position)) : []);
    const arrived = inDoubt.size > 0 ? await letterbox.arrived(target, sender, inDoubt) : inDoubt;
    const { letters, done } = await this.#read(moves.slice(0, lettersAtOnceMax), arrived);
    if (isCancelled()) return 0;
    const rest = restOfMessage(moves, done.length);
    if (letters.length > 0) {
      this.#isInDoubt = true;
      if (sender.subscription !== undefined) noteLetterTopic(cursor, target);
      this.#note([...done, ...rest]);
      await cursor.flush();
      if (isCancelled()) return 0;
      await letterbox.send(target, sender, letters);
      if (stop.aborted) return 0;
    }
    // A cancellation may have looked for these in the target before they were there.
    const stored = [...letters, ...done.filter(({ position }) => arrived.has(refText(position)))];
    const cancelled = stored.flatMap(({ position }) => (cancellationOf(cursor, position) ? refText(position) : []));
    if (cancelled.length > 0) await letterbox.arrived(target, sender, new Set(cancelled), { cancels: true });
    await moved(done.map(({ position }) => position));
    this.#note(rest.filter(({ position }) => isWanted(position)));
    this.#isInDoubt = false;
    await cursor.flush();
    return done.length;
  }

  /** Clears the note of the messages in flight, and cancels a move that has not sent them yet. */
  forget(): void {
    this.#generation++;
    this.#note([]);
  }

  #note(moves: readonly Move[]): void {
    const { cursor } = this.#parts;
    const properties = new Map([...cursor.properties].filter(([name]) => !inFlightName.test(name)));
    for (const { position, target, isLeadingChunk } of moves) {
      const index = position.batch === undefined ? '' : `#${position.batch.index}`;
      properties.set(`daybook.letter:${positionText(position)}${index}:${target.full}`, BigInt(position.batch?.size ?? (isLeadingChunk ? 1 : 0)));
    }
    cursor.setProperties(properties);
  }

  /** The letters of the first moves. In `done`, the move of a batch that turns out to be unreadable names the whole entry. */
  async #read(moves: readonly Move[], arrived: ReadonlySet<string>): Promise<{ letters: Letter[]; done: Move[] }> {
    const isDue = ({ position }: Move): boolean => !arrived.has(refText(position)) && this.#parts.isWanted(position);
    const letters = new Set<Letter>();
    const done: Move[] = [];
    let last: { position: MessageRef; letters: readonly Letter[] } | undefined;
    let bytes = 0;
    for (const move of moves) {
      const { position } = move;
      if (!isDue(move)) {
        done.push(move);
        continue;
      }
      if (last === undefined || comparePositions(last.position, position) !== 0) {
        const ofEntry = moves.slice(done.length).filter((other) => comparePositions(other.position, position) === 0 && isDue(other));
        const { sender, reasonOf } = this.#parts;
        const read = await this.#lettersOf(position, ofEntry);
        // A batch that turns out to be unreadable takes the reason of its first move.
        last = { position, letters: read.map((one) => withFailure(one, sender, reasonOf?.(one.position.batch ? one.position : position))) };
      }
      const isWhole = last.letters[0]?.position.batch === undefined || position.batch === undefined;
      const next = last.letters.filter((letter) => !letters.has(letter) && (isWhole || letter.position.batch?.index === position.batch?.index));
      for (const letter of next) bytes += bytesOf(letter);
      if (letters.size > 0 && (bytes > letterBytesMax || (next.length === 0 && !isWhole))) break;
      for (const letter of next) letters.add(letter);
      done.push(isWhole ? { ...move, position: { ledgerId: position.ledgerId, entryId: position.entryId } } : move);
    }
    return { letters: [...letters], done };
  }

  async #lettersOf(position: MessageRef, moves: readonly Move[]): Promise<Letter[]> {
    const { work, log, cursor } = this.#parts;
    const entry = await log.readOne(position);
    if (entry === undefined) return [];
    const message = decodeMessage(entry.payload);
    if (position.batch !== undefined)
      return lettersIn(work, position, message, { indexes: moves.flatMap((move) => move.position.batch?.index ?? []), bytesMax: letterBytesMax });
    // A note from an earlier release may stand for a whole batch.
    const size = message.metadata.messagesInBatch;
    const indexes = size === undefined ? [] : cursor.unacknowledgedPart(position, size, { countMax: size });
    return lettersIn(work, position, message, { indexes, bytesMax: Number.POSITIVE_INFINITY });
  }
}
