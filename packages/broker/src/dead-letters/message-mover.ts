import type { Position, TopicName } from '@daybook/proto';
import { comparePositions, decodeMessage, entryId, ledgerId, parseTopicName } from '@daybook/proto';
import type { DeadLetterPublisher, Letter, MessageRef, Sender } from '../contract/dead-letters.js';
import type { Cursor, ManagedLedger } from '../managed-ledger/managed-ledger-api.js';
import { positionText } from '../managed-ledger/managed-ledger-api.js';
import { lettersIn, refText } from './letter-format.js';

/** Bounds of one move. A single larger message moves alone. */
export const lettersAtOnceMax = 100;
export const letterBytesMax = 4 * 1024 * 1024;

export interface Move {
  readonly position: MessageRef;
  readonly target: TopicName;
}

export interface MessageMoverParts {
  readonly sender: Sender;
  readonly letterbox: DeadLetterPublisher;
  readonly log: Pick<ManagedLedger, 'readOne' | 'internalStats'>;
  /** Its properties record the messages in flight. */
  readonly cursor: Cursor;
  readonly stop: AbortSignal;
  /** False for a message that was acknowledged, or whose subscription was reset, while it waited. */
  isWanted(position: MessageRef): boolean;
  /** Acknowledges messages that are in the target now. */
  moved(positions: readonly MessageRef[]): Promise<void> | void;
}

/** The name of a cursor property for a message in flight; its value is the batch size. Persisted. */
const inFlightName = /^daybook\.letter:(\d+):(\d+)(?:#(\d+))?:(.+)$/s;

/**
 * Moves messages to another topic in three durable steps: note them in the cursor, store them in the target, then
 * acknowledge them and clear the note. After a failure or crash, noted messages are looked for in the target before
 * they are sent again.
 */
export class MessageMover {
  readonly #parts: MessageMoverParts;

  constructor(parts: MessageMoverParts) {
    // Each owner opens a new ledger, and ledger ids only rise.
    const epoch = parts.log.internalStats().ledgers.at(-1)?.ledgerId ?? 0;
    this.#parts = { ...parts, sender: { ...parts.sender, epoch } };
  }

  /** Messages that may be in their target already. They have to be moved before any others. */
  get inFlight(): Move[] {
    return [...this.#parts.cursor.properties].flatMap(([name, size]) => {
      const [, ledger, entry, index, target] = inFlightName.exec(name) ?? [];
      if (target === undefined) return [];
      const batch = index === undefined ? undefined : { index: Number(index), size: Number(size) };
      return { position: { ledgerId: ledgerId(Number(ledger)), entryId: entryId(Number(entry)), batch }, target: parseTopicName(target) };
    });
  }

  /** Moves the first of `moves`, which share one target, and returns how many are done. */
  async move(moves: readonly Move[]): Promise<number> {
    const { letterbox, sender, cursor, moved, stop } = this.#parts;
    const { target } = moves[0] as Move;
    const inDoubt = new Set(this.inFlight.map(({ position }) => refText(position)));
    const arrived = inDoubt.size > 0 ? await letterbox.arrived(target, sender, inDoubt) : inDoubt;
    const { letters, count } = await this.#read(moves, arrived);
    const done = moves.slice(0, count);
    if (stop.aborted) return 0;
    if (letters.length > 0) {
      this.#note(done);
      await cursor.flush();
      if (stop.aborted) return 0;
      await letterbox.send(target, sender, letters);
      if (stop.aborted) return 0;
    }
    await moved(done.map(({ position }) => position));
    this.forget();
    await cursor.flush();
    return count;
  }

  /** Clears the note of the messages in flight. */
  forget(): void {
    this.#note([]);
  }

  #note(moves: readonly Move[]): void {
    const { cursor } = this.#parts;
    const properties = new Map([...cursor.properties].filter(([name]) => !inFlightName.test(name)));
    for (const { position, target } of moves) {
      const index = position.batch === undefined ? '' : `#${position.batch.index}`;
      properties.set(`daybook.letter:${positionText(position)}${index}:${target.full}`, BigInt(position.batch?.size ?? 0));
    }
    cursor.setProperties(properties);
  }

  async #read(moves: readonly Move[], arrived: ReadonlySet<string>): Promise<{ letters: Letter[]; count: number }> {
    const letters: Letter[] = [];
    let last: { position: Position; letters: readonly Letter[] } | undefined;
    let bytes = 0;
    for (const [count, { position }] of moves.entries()) {
      if (arrived.has(refText(position)) || !this.#parts.isWanted(position)) continue;
      if (last === undefined || comparePositions(last.position, position) !== 0) {
        const entry = await this.#parts.log.readOne(position);
        last = { position, letters: entry === undefined ? [] : lettersIn(position, decodeMessage(entry.payload)) };
      }
      // A note from an earlier release may stand for a whole batch.
      const { batch } = position;
      const next = batch === undefined ? unacknowledgedOf(last.letters, this.#parts.cursor) : last.letters.slice(batch.index, batch.index + 1);
      for (const letter of next) bytes += bytesOf(letter);
      if (bytes > letterBytesMax && letters.length > 0) return { letters, count };
      letters.push(...next);
    }
    return { letters, count: moves.length };
  }
}

/** Not the size of its entry, which may be compressed or hold other messages too. */
function bytesOf({ message: { payload, metadata } }: Letter): number {
  return metadata.properties.reduce((sum, { key, value }) => sum + key.length + value.length, payload.length);
}

/** Leaves out the messages of one batch that the cursor has acknowledged individually. */
export function unacknowledgedOf(letters: readonly Letter[], cursor: Cursor): readonly Letter[] {
  const position = letters[0]?.position;
  if (position?.batch === undefined) return letters;
  const acknowledged = new Set(cursor.acknowledgedPart(position, position.batch.size));
  return letters.filter((_, index) => !acknowledged.has(index));
}
