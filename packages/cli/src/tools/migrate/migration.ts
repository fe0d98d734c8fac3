import { setTimeout as sleep } from 'node:timers/promises';
import { forEachOf } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import { topicsAtOnceMax } from '../backup/broker-calls.ts';
import type { Progress } from '../backup/progress.ts';
import { Attempts } from './attempts.ts';
import { Definitions } from './definitions.ts';
import { recordHandOver } from './discard.ts';
import { HandOver } from './hand-over.ts';
import type { LogCopy } from './log-copy.ts';
import { counted } from './plan.ts';
import { missingProducers, producerCounts } from './producers.ts';
import { isLockedOut, type Redirect } from './redirect.ts';
import { Rounds, roundEveryMs } from './rounds.ts';
import { type Selection, wholeName } from './selection.ts';
import type { Sides } from './sides.ts';
import { clientsCountIn, cutOverAtOnceMax, statsOf } from './source-log.ts';
import type { Survey } from './survey.ts';
import type { Tally } from './verify.ts';

export interface MigrationOptions {
  retryFor: number;
  overwrite?: boolean | undefined;
  abandonTransactions?: boolean | undefined;
}

export interface MigrationParts {
  readonly sides: Sides;
  readonly selection: Selection;
  readonly redirect: Redirect;
  readonly progress: Progress;
  readonly options: MigrationOptions;
  /** The source sends its clients to the target. */
  readonly redirects: boolean;
}

const followEveryMs = 1000;
const surveyEveryMs = 5000;
/** A round that takes less has caught up. */
const caughtUpMs = 1000;
/** Redirected producers reconnect with a backoff. */
const arrivalWaitMs = 10_000;
/** A further pass moves the namespaces and topics that were created during the one before. */
const cutOverPassesMax = 5;

/** Names the survey of a tenant, namespace or topic among the attempts. */
const surveyOf = (owner: string): string => `survey ${owner}`;

/** Until a pass is quick, or hardly quicker than the one before. */
async function repeatWhileSlow(pass: () => Promise<void>): Promise<void> {
  for (let [tookMs, beforeMs] = [Number.MAX_VALUE, Number.POSITIVE_INFINITY]; tookMs > caughtUpMs && tookMs < beforeMs;) {
    const startMs = performance.now();
    await pass();
    beforeMs = tookMs * 0.8;
    tookMs = performance.now() - startMs;
  }
}

/** Copies, follows and cuts over. All state is on the two clusters, so any run can continue another. */
export class Migration {
  readonly tally: Tally = { entriesCount: 0, messagesCount: 0, goneFromSourceCount: 0, goneFromTargetCount: 0 };
  readonly #parts: MigrationParts;
  readonly #definitions: Definitions;
  readonly #handOver: HandOver;
  readonly #attempts: Attempts;
  readonly #rounds: Rounds;
  readonly #warned = new Set<string>();
  /** Marked namespaces whose topics this run has opened, or given up. */
  readonly #finished = new Set<string>();
  #survey: Survey | undefined;
  #surveyedMs = 0;
  #phase = 'copying';
  #toldMs = 0;

  constructor(parts: MigrationParts) {
    const { sides, selection, redirect, options } = parts;
    const partitionsOf = (topic: string): LogCopy[] => this.#live.filter((copy) => wholeName(copy.topic) === topic);
    const copyParts = { sides, partitionsOf, tally: this.tally, advanced: () => this.#tell(), warn: (text: string) => this.#warnOnce(text) };
    this.#parts = parts;
    this.#handOver = new HandOver({ sides, redirect });
    this.#attempts = new Attempts(options.retryFor * 1000, copyParts.warn);
    this.#definitions = new Definitions(copyParts, selection, options.overwrite === true);
    this.#rounds = new Rounds({ ...parts, handOver: this.#handOver, attempts: this.#attempts, copies: () => this.#live });
  }

  get copies(): LogCopy[] {
    return [...this.#definitions.copies.values()];
  }

  get pending(): LogCopy[] {
    return this.copies.filter(({ isOpen }) => !isOpen);
  }

  /** What this run has given up, and the conflicts of its last survey. */
  get problems(): string[] {
    return [...Array.from(this.#attempts.failures.values(), ({ message }) => message), ...(this.#survey?.conflicts ?? [])];
  }

  async survey(isThorough: boolean): Promise<Survey> {
    return this.#definitions.survey(isThorough, await this.#parts.redirect.isClusterMarked());
  }

  /** Applies the plan's survey, finishes a cut-over that has begun, and copies and verifies what the source has now. */
  async start(survey: Survey): Promise<void> {
    for (const line of survey.lines) this.#warned.add(line);
    const isApplied = await this.#apply(survey);
    await this.#finishMoving();
    if (!isApplied) await this.#completeSurvey(false);
    await this.#catchUp();
  }

  /** Until a topic fails for good, or until another run or a mark that somebody else sets on the source has moved every topic. */
  async follow(): Promise<void> {
    this.#phase = 'following';
    while ((this.pending.length > 0 || this.copies.length === 0) && this.#attempts.failures.size === 0) {
      await sleep(followEveryMs);
      if (performance.now() - this.#surveyedMs >= surveyEveryMs) await this.#resurvey(false);
      await this.#rounds.run();
      await this.#finishMoving();
      this.#tell();
    }
  }

  async cutOver(): Promise<void> {
    const { redirects } = this.#parts;
    const isLeft = (): boolean => this.pending.length > 0 || (redirects && this.#unmarked.length > 0);
    for (let pass = 0; pass < cutOverPassesMax && isLeft() && (pass === 0 || this.problems.length === 0); pass++) {
      // A redirect also clears backlogs on the topics of an earlier manual cut-over, so these must have no new messages.
      await (redirects ? this.checkOpen() : this.#awaitNoClients());
      await this.#completeSurvey(true);
      await repeatWhileSlow(() => this.#catchUp());
      this.#phase = 'cutting over';
      await (redirects ? this.#redirect() : this.#openManually());
    }
  }

  /** Compares the topics that are open on the target with a source that may still take messages. */
  async checkOpen(): Promise<void> {
    const copies = this.#live.filter(({ isOpen, isFinal }) => isOpen && !isFinal);
    const check = async (copy: LogCopy): Promise<void> => {
      await copy.checkSource(false).catch((error: unknown) => {
        throw isLockedOut(error) ? cliErrors.NOT_DONE(`${copy.topic} cannot be checked under Pulsar's mark: run --cut-over with redirection`) : error;
      });
    };
    await this.#forEach(copies, topicsAtOnceMax, check);
  }

  /** Every topic is open, and nothing has failed. */
  async recordCompletion(): Promise<void> {
    const { sides, redirect, selection } = this.#parts;
    for (const namespace of sides.record.names('namespace').filter((name) => selection.touches(name))) {
      // The mark also concerns the topics that are not selected.
      if (sides.record.get('namespace', namespace).isMarked && !selection.hasAllOf(namespace)) continue;
      if (redirect.isBegun(namespace)) await redirect.allowCreation(namespace);
      await sides.record.set('namespace', namespace, { isCuttingOver: undefined, isMarked: undefined });
    }
    if (this.#survey !== undefined) await recordHandOver(sides, this.#survey);
  }

  /** The copies that have not failed for good. */
  get #live(): LogCopy[] {
    const { failures } = this.#attempts;
    return this.copies.filter(({ topic, isPrepared }) => !failures.has(topic) && (isPrepared || !failures.has(surveyOf(wholeName(topic)))));
  }

  get #unmarked(): string[] {
    return this.#survey?.namespaces.filter((namespace) => !this.#rounds.moving.has(namespace)) ?? [];
  }

  /** False if another survey must follow. */
  async #apply(survey: Survey): Promise<boolean> {
    for (const line of survey.lines) this.#warnOnce(line);
    if (this.#parts.redirects) for (const namespace of survey.marked) this.#rounds.moving.add(namespace);
    await this.#definitions.apply(survey);
    for (const owner of this.#survey?.errors.keys() ?? []) if (!survey.errors.has(owner)) this.#attempts.succeeded(surveyOf(owner));
    for (const [owner, error] of survey.errors) this.#attempts.failed(surveyOf(owner), error);
    this.#survey = survey;
    this.#surveyedMs = performance.now();
    const isGivenUp = (owner: string): boolean => this.#attempts.failures.has(surveyOf(owner));
    // The source may have a successor of a deleted copy.
    return [...survey.errors.keys(), ...survey.deletions.map(({ owner }) => owner)].every(isGivenUp);
  }

  async #resurvey(isThorough: boolean): Promise<boolean> {
    let isComplete = false;
    await this.#attempts.run(surveyOf(''), async () => {
      isComplete = await this.#apply(await this.survey(isThorough));
    });
    const failure = this.#attempts.failures.get(surveyOf(''));
    if (failure !== undefined) throw failure;
    return isComplete;
  }

  async #completeSurvey(isThorough: boolean): Promise<void> {
    for (const before = this.#survey; !(await this.#resurvey(isThorough && this.#survey === before));) await sleep(roundEveryMs);
  }

  async #catchUp(): Promise<void> {
    do {
      await this.#finishMoving();
      await this.#rounds.complete();
    } while (this.#rounds.waiting.length > 0);
    this.#tell();
  }

  /** Retries each copy until it succeeds or fails for good. */
  async #forEach(copies: readonly LogCopy[], atOnceMax: number, work: (copy: LogCopy) => Promise<void>): Promise<void> {
    const attempt = (copy: LogCopy): Promise<boolean> =>
      this.#attempts.run(
        copy.topic,
        () => work(copy),
        () => copy.reached,
      );
    await forEachOf(copies, atOnceMax, async (copy) => {
      while (!(await attempt(copy)) && !this.#attempts.failures.has(copy.topic)) await sleep(roundEveryMs);
    });
  }

  #refuseIfProblems(): void {
    const [problem] = this.problems;
    if (problem !== undefined) throw cliErrors.NOT_DONE(`the cut-over has not begun: ${problem}`);
  }

  async #redirect(): Promise<void> {
    const { sides, redirect } = this.#parts;
    if (this.#unmarked.length === 0) return;
    await this.#checkTransactions();
    this.#refuseIfProblems();
    const topics = this.pending.map(({ topic }) => topic);
    // The cut-over also works without the counts.
    const producers = await producerCounts(sides.source.calls, topics).catch(() => new Map<string, number>());
    const namespaces = this.#unmarked;
    for (const namespace of namespaces) await redirect.prepare(namespace);
    await this.#handOver.holding([...producers.keys()], async () => {
      await this.#recordLastChanges();
      await forEachOf(namespaces, cutOverAtOnceMax, async (namespace) => {
        await redirect.mark(namespace);
        this.#rounds.moving.add(namespace);
      });
      await this.#finishMoving();
    });
    const notCompared = ({ message }: Error): string[] => [`cannot check that the producers have arrived: ${message}`];
    for (const line of await missingProducers(sides.target.calls, producers, arrivalWaitMs).catch(notCompared)) this.#warnOnce(line);
  }

  /** Under the mark, Pulsar deletes drained subscriptions, so they must be in the record by then. A slow pass may be outdated already. */
  async #recordLastChanges(): Promise<void> {
    await repeatWhileSlow(async () => {
      await this.#completeSurvey(false);
      await this.#forEach(this.#closed, cutOverAtOnceMax, (copy) => copy.recordBeforeMark());
    });
    this.#refuseIfProblems();
  }

  /** Opens the topics of marked namespaces as the source terminates them, and releases them there. */
  async #finishMoving(): Promise<void> {
    const { redirect } = this.#parts;
    const rounds = this.#rounds;
    const isBegun = (namespace: string): boolean => redirect.isBegun(namespace) && !this.#finished.has(namespace);
    const closed = rounds.waiting.flatMap(({ isOpen, namespace }) => (isOpen ? [] : namespace));
    const namespaces = new Set([...closed, ...[...rounds.moving].filter(isBegun)]);
    const phase = this.#phase;
    if (namespaces.size > 0) this.#phase = 'cutting over';
    for (const namespace of namespaces) await redirect.beginCutOver(namespace);
    // Topics from just before the mark, or from while it was lifted, are found by further surveys.
    let isSurveyed = namespaces.size === 0 || (await this.#resurvey(false));
    while (!isSurveyed || rounds.waiting.length > 0) {
      if (rounds.waiting.length > 0) await rounds.run();
      this.#tell();
      if (!isSurveyed || rounds.waiting.length === 0) isSurveyed = await this.#resurvey(false);
      if (!isSurveyed || rounds.waiting.length > 0) await sleep(roundEveryMs);
    }
    for (const namespace of namespaces) {
      this.#finished.add(namespace);
      const isUnsurveyed = (owner: string): boolean => owner === namespace || owner.includes(`://${namespace}/`);
      if (![...(this.#survey?.errors.keys() ?? [])].some(isUnsurveyed)) await redirect.allowCreation(namespace);
    }
    const sinceMs = performance.now();
    const final = this.#live.filter((copy) => copy.isFinal && rounds.moving.has(copy.namespace) && !this.#handOver.isReleased(copy));
    await this.#forEach(final, cutOverAtOnceMax, (copy) => this.#handOver.release(copy, sinceMs));
    this.#phase = phase;
  }

  /** A transaction cannot end on a terminated topic, and hides all messages after its first. */
  async #checkTransactions(): Promise<void> {
    if (this.#parts.options.abandonTransactions) return;
    await this.#forEach(this.#closed, cutOverAtOnceMax, async ({ topic }) => {
      if ((await statsOf(this.#parts.sides.source.calls, topic)).ongoingTxnCount)
        throw cliErrors.NOT_DONE(`${topic} has an open transaction. Stop the clients that use transactions first`);
    });
  }

  get #closed(): LogCopy[] {
    return this.#live.filter(({ isOpen }) => !isOpen);
  }

  async #awaitNoClients(): Promise<void> {
    for (;;) {
      const busy: string[] = [];
      await this.#forEach(this.#closed, cutOverAtOnceMax, async ({ topic }) => {
        if (clientsCountIn(await statsOf(this.#parts.sides.source.calls, topic)) > 0) busy.push(topic);
      });
      if (busy.length === 0) return;
      this.#phase = `waiting for the clients of ${busy.sort()[0]}${busy.length > 1 ? ` and ${busy.length - 1} more` : ''} to leave Pulsar`;
      await this.#rounds.run();
      this.#tell();
      await sleep(followEveryMs);
    }
  }

  async #openManually(): Promise<void> {
    const { sides, options } = this.#parts;
    await this.#awaitNoClients();
    await this.#checkTransactions();
    const namespaces = new Set(this.#closed.map(({ namespace }) => namespace));
    // The clients of an interrupted cut-over are waiting.
    if ([...namespaces].some((namespace) => !sides.record.get('namespace', namespace).isCuttingOver)) this.#refuseIfProblems();
    for (const namespace of namespaces) await sides.record.set('namespace', namespace, { isCuttingOver: true });
    const how = { redirects: false, abandonsTransactions: options.abandonTransactions === true };
    await this.#forEach(this.#closed, cutOverAtOnceMax, (copy) => copy.open(how));
    await this.#completeSurvey(false);
  }

  #warnOnce(text: string): void {
    if (!this.#warned.has(text)) this.#parts.progress.warn(text);
    this.#warned.add(text);
  }

  #tell(): void {
    if (performance.now() - this.#toldMs < roundEveryMs) return;
    this.#toldMs = performance.now();
    const all = this.copies.map(({ counts }) => counts);
    const [total = 0, copied = 0, verified = 0] = (['total', 'copied', 'verified'] as const).map((part) =>
      all.reduce((sum, counts) => sum + counts[part], 0),
    );
    const open = all.length - this.pending.length;
    const parts = [
      `${copied.toLocaleString('en-US')} of ${counted(total, 'entry', 'entries')} copied`,
      `${verified.toLocaleString('en-US')} verified`,
    ];
    this.#parts.progress.tell(
      `${this.#phase}: ${[...parts, ...(open > 0 ? [`${open} of ${all.length} topics and partitions open`] : [])].join(', ')}`,
    );
  }
}
