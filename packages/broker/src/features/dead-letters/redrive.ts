import type { Position, TopicName } from '@daybook/proto';
import { comparePositions, decodeMessage } from '@daybook/proto';
import type { Clock, Logger, Random } from '@daybook/runtime';
import { Backoff } from '@daybook/runtime';
import type { StoredRecords } from '../../cluster/policies/named-records.ts';
import type { DeadLetterPublisher, Letter, MessageRef, RedriveRequest, RedriveStatus } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { routingKeyOf } from '../../common/contract/idempotency.ts';
import type { MessageIds } from '../../common/contract/topic.ts';
import type { Work } from '../../common/contract/work.ts';
import { idsOf, lettersIn, originTopicOf, refText } from '../../common/payloads/letter-format.ts';
import { schemaErrors } from '../../common/schemas/errors.ts';
import type { Cursor, ManagedLedger, StoredEntry } from '../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';
import { isPassed, lastStable } from '../../storage/visibility.ts';
import type { Move } from '../subscriptions/dispatch/message-mover.ts';
import { letterBytesMax, lettersAtOnceMax, MessageMover } from '../subscriptions/dispatch/message-mover.ts';
import { cancellationOf } from '../subscriptions/jobs/cancelled-jobs.ts';
import { LetterSelection } from './letter-selection.ts';

interface RedriveSubscription {
  readonly cursor: Cursor;
  readonly settlement: { settle(id: MessageIds): number };
}

export interface RedriveParts {
  readonly host: {
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Pick<Logger, 'info' | 'warn'>;
    readonly letterbox: DeadLetterPublisher;
    readonly redrives: Pick<StoredRecords, 'set'>;
  };
  readonly name: TopicName;
  readonly log: ManagedLedger;
  readonly subscriptions: { get(name: string): RedriveSubscription; list(): readonly RedriveSubscription[] };
}

/** Stored as JSON in the notes of the dead-letter cursor. Persisted. */
interface Job {
  readonly request: RedriveRequest;
  /** The end of the topic at the start. A message that fails again lands behind it, so a redrive cannot loop. */
  readonly upTo: Position;
  status: RedriveStatus['status'];
  skipped: number;
  lastError: string;
}

const jobKey = 'redrive';
/** A cursor property, so that the count is stored together with the acknowledgements. Persisted. */
const movedKey: CursorProperty = 'daybook.redriven';

/** Refusals that a retry does not cure. */
const topicRefusals = [topicErrors.NOT_FOUND, topicErrors.TERMINATED, topicErrors.SYSTEM_TOPIC];
const messageRefusals = [
  topicErrors.ENCRYPTION_REQUIRED,
  topicErrors.SCHEMA_GONE,
  topicErrors.TOO_LARGE,
  topicErrors.METADATA_TOO_LARGE,
  topicErrors.MESSAGE_INVALID,
  schemaErrors.REQUIRED,
];

/** Moves dead letters back to the topics they came from. The job is stored with the topic, and its next owner continues it. */
export class Redrive {
  readonly #parts: RedriveParts;
  readonly #cursor: Cursor;
  #job: Job | undefined;
  #stop = new AbortController();
  #running: Promise<void> | undefined;
  #failure: string | undefined;

  constructor(parts: RedriveParts, cursor: Cursor) {
    this.#parts = parts;
    this.#cursor = cursor;
    const stored = cursor.notes.get(jobKey);
    this.#job = stored === undefined ? undefined : (JSON.parse(stored) as Job);
    if (this.#job?.status === 'RUNNING') this.#running = this.#run(this.#job, this.#stop.signal);
  }

  get progress(): Omit<RedriveStatus, 'pending'> | undefined {
    const job = this.#job;
    return job && { status: job.status, moved: this.#movedCount, skipped: job.skipped, lastError: this.#failure ?? job.lastError };
  }

  async start(request: RedriveRequest): Promise<void> {
    const { host, name, log } = this.#parts;
    this.#sourceOf(request);
    if (this.#job?.status !== 'RUNNING') {
      this.#job = { request, upTo: lastStable(log), status: 'RUNNING', skipped: 0, lastError: '' };
      this.#movedCount = 0;
      this.#stop = new AbortController();
      this.#running = this.#run(this.#job, this.#stop.signal);
    } else if (JSON.stringify(this.#job.request) !== JSON.stringify(request)) throw topicErrors.REDRIVE_RUNNING(name.full);
    await Promise.all([host.redrives.set(name.full, {}), this.#store()]);
  }

  /** Messages in flight stay noted, so a later redrive does not repeat them. */
  async cancel(): Promise<void> {
    if (this.#job?.status !== 'RUNNING') return;
    this.#job.status = 'CANCELLED';
    this.#failure = undefined;
    this.#stop.abort();
    await this.#store();
  }

  close(): void {
    this.#stop.abort();
  }

  get #work(): Work {
    return { clock: this.#parts.host.clock, owner: this.#parts.name.tenant };
  }

  get #movedCount(): number {
    return Number(this.#cursor.properties.get(movedKey) ?? 0);
  }

  set #movedCount(count: number) {
    this.#cursor.setProperties(new Map(this.#cursor.properties).set(movedKey, BigInt(count)));
  }

  #store(): Promise<void> {
    return this.#cursor.setNotes(new Map([[jobKey, JSON.stringify(this.#job)]]));
  }

  #sourceOf({ subscription }: RedriveRequest): Cursor {
    return subscription === undefined ? this.#cursor : this.#parts.subscriptions.get(subscription).cursor;
  }

  async #run(job: Job, stop: AbortSignal): Promise<void> {
    const { host, name } = this.#parts;
    const backoff = new Backoff({ random: host.random, delayMsMin: 100, delayMsMax: 5000 });
    // A cancelled run may still have a move in flight.
    await this.#running;
    while (!stop.aborted) {
      try {
        await this.#pass(job, stop);
        if (stop.aborted) return;
        job.status = 'SUCCESS';
        this.#failure = undefined;
        await this.#store();
        host.logger.info({ topic: name.full, ...this.progress }, 'redrive finished');
        return;
      } catch (error) {
        // If only storing the result failed, the next owner repeats a pass that finds nothing to move.
        if (stop.aborted || job.status !== 'RUNNING') return;
        if (topicErrors.SUBSCRIPTION_NOT_FOUND.is(error)) {
          job.lastError = error.message;
          // If the cancellation cannot be stored, the next owner repeats it.
          return this.cancel().catch(() => undefined);
        }
        if (this.#failure === undefined) host.logger.warn({ topic: name.full, error }, 'redrive interrupted: retrying');
        this.#failure = (error as Error).message;
        await host.clock.sleep(backoff.nextDelayMs(), stop);
      }
    }
  }

  /** One pass over the remaining dead letters. It meets the skipped ones again, so it counts them from 0. */
  async #pass(job: Job, stop: AbortSignal): Promise<void> {
    const { host, name, log } = this.#parts;
    const source = this.#sourceOf(job.request);
    const mover = new MessageMover({
      sender: { topicName: name.full },
      letterbox: host.letterbox,
      log,
      cursor: this.#cursor,
      stop,
      work: this.#work,
      isWanted: (position) => !source.isAcknowledged(position) && !this.#isCancelled(position),
      moved: (positions) => this.#acknowledge(positions),
    });
    await this.#moveAll(mover, mover.inFlight, job, stop);
    job.skipped = 0;
    const selection = new LetterSelection(job.request.messageIds, source);
    for (let after = source.markDelete; !stop.aborted;) {
      const read = await log.read(after, { entriesMax: lettersAtOnceMax, bytesMax: letterBytesMax });
      const entries = read.filter(({ position }) => comparePositions(position, job.upTo) <= 0);
      const last = entries.at(-1);
      if (last === undefined) {
        for (const id of selection.incompleteIds)
          skip(job, id, 'is a chunk of a message whose last chunk is missing, acknowledged or newer than the redrive');
        return;
      }
      after = last.position;
      const moves: Move[] = [];
      for (const entry of entries.filter(({ position }) => !isPassed(log, source, position))) {
        for await (const letters of this.#lettersOf(entry, source)) {
          if (stop.aborted) return;
          for (const move of (await Promise.all(letters.map((letter) => this.#movesOf(letter, job, selection)))).flat()) moves.push(move);
          if (moves.length >= 10 * lettersAtOnceMax) await this.#moveAll(mover, moves.splice(0), job, stop);
        }
      }
      await this.#moveAll(mover, moves, job, stop);
    }
  }

  /** The unacknowledged messages of an entry, a few at a time. */
  async *#lettersOf({ position, payload }: StoredEntry, source: Cursor): AsyncGenerator<Letter[]> {
    const message = decodeMessage(payload);
    for (let from = 0; ;) {
      const indexes = source.unacknowledgedPart(position, message.metadata.messagesInBatch ?? 1, { from, countMax: 10 * lettersAtOnceMax });
      if (indexes.length === 0) return;
      const letters = await lettersIn(this.#work, position, message, { indexes, bytesMax: letterBytesMax });
      yield letters;
      from = (letters.at(-1)?.position.batch?.index ?? Number.POSITIVE_INFINITY) + 1;
    }
  }

  async #movesOf(letter: Letter, job: Job, selection: LetterSelection): Promise<Move[]> {
    const positions = this.#isCancelled(letter.position) ? [] : selection.add(letter);
    if (positions.length === 0) return [];
    const target = originTopicOf(letter.message);
    if (target !== undefined && (job.request.mayLeaveTenant || target.tenant === this.#parts.name.tenant)) {
      const key = routingKeyOf(letter.message.metadata);
      const home = key === undefined ? undefined : await this.#parts.host.letterbox.homeOf?.(target, key);
      return positions.map((position) => ({ position, target: home ?? target }));
    }
    const cause =
      target === undefined
        ? 'has no valid REAL_TOPIC property'
        : `names the topic ${target.full} of another tenant: a superuser can redrive it with allowOtherTenants`;
    skip(job, refText(letter.position), cause);
    return [];
  }

  async #moveAll(mover: MessageMover, moves: readonly Move[], job: Job, stop: AbortSignal): Promise<void> {
    for (const full of new Set(moves.map(({ target }) => target.full))) {
      const left = moves.filter(({ target }) => target.full === full);
      for (let countMax = lettersAtOnceMax; left.length > 0 && !stop.aborted;) {
        try {
          left.splice(0, await mover.move(left.slice(0, countMax)));
          this.#failure = undefined;
        } catch (error) {
          const isAboutMessage = hasCodeOf(error, messageRefusals);
          if (!isAboutMessage && !hasCodeOf(error, topicRefusals)) throw error;
          // A refused move has stored nothing. Moving its messages one by one finds the refused ones.
          mover.forget();
          if (!isAboutMessage || countMax === 1) {
            job.skipped += left.splice(0, isAboutMessage ? 1 : left.length).length;
            job.lastError = (error as Error).message;
          }
          countMax = 1;
        }
      }
    }
  }

  #isCancelled(letter: MessageRef): boolean {
    return cancellationOf(this.#cursor, letter) !== undefined;
  }

  async #acknowledge(positions: readonly MessageRef[]): Promise<void> {
    await releaseLetters(this.#parts, this.#cursor, positions);
    this.#movedCount += positions.filter((position) => !this.#isCancelled(position)).length;
  }
}

/** A redriven or cancelled letter has left the dead-letter topic, for all of its subscriptions. The caller flushes the cursor `pending`. */
export async function releaseLetters(parts: RedriveParts, pending: Cursor | undefined, positions: readonly MessageRef[]): Promise<void> {
  const subscriptions = parts.subscriptions.list().filter(({ cursor }) => cursor.isDurable);
  for (const position of positions) {
    for (const { settlement } of subscriptions) settlement.settle(idsOf(position));
    if (position.batch === undefined) pending?.acknowledge(position);
    else pending?.acknowledgePart(position, [position.batch.index], position.batch.size);
  }
  await Promise.all(subscriptions.map(({ cursor }) => cursor.flush()));
}

function skip(job: Job, id: string, cause: string): void {
  job.skipped++;
  job.lastError = `Message ${id} ${cause}`;
}

/** Compares codes, because the refusal may come from another broker. */
function hasCodeOf(error: unknown, rows: readonly { readonly code: string }[]): boolean {
  return rows.some(({ code }) => code === (error as { code?: unknown }).code);
}
