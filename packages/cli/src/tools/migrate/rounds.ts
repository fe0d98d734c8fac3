import { setTimeout as sleep } from 'node:timers/promises';
import { forEachOf } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { RealClock } from '@daybook/runtime/real';
import { cliErrors } from '../../common/errors.ts';
import { topicsAtOnceMax } from '../backup/broker-calls.ts';
import { type Attempts, isReaderError } from './attempts.ts';
import type { HandOver } from './hand-over.ts';
import type { LogCopy } from './log-copy.ts';
import { isLockedOut, type Redirect } from './redirect.ts';
import { cutOverAtOnceMax } from './source-log.ts';

export interface RoundParts {
  readonly redirect: Redirect;
  readonly handOver: HandOver;
  readonly attempts: Attempts;
  readonly options: { readonly retryFor: number; readonly abandonTransactions?: boolean | undefined };
  /** The source sends its clients to the target. */
  readonly redirects: boolean;
  /** The copies that have not failed for good. */
  copies(): LogCopy[];
}

export const roundEveryMs = 100;
/** A fence may be temporary. The clients of the other topics also need the mark for their first retry. */
const reloadAfterMs = 200;
/** During a cut-over, a round goes on without a topic that takes longer. */
const stragglerMs = 2000;
const stragglersMax = 64;

/** A round brings each topic up to date. In a marked namespace, it also opens those that the source has terminated. */
export class Rounds {
  /** Namespaces that the source has marked. */
  readonly moving = new Set<string>();
  readonly #parts: RoundParts;
  readonly #running = new Set<LogCopy>();
  /** Topics that the source does not load under the mark. */
  readonly #locked = new Set<LogCopy>();
  /** Each further reload of a topic waits twice as long, so that one that stays broken does not keep the mark lifted. */
  readonly #reloadsCounts = new Map<LogCopy, number>();
  readonly #unsealedSinceMs = new Map<LogCopy, number>();

  constructor(parts: RoundParts) {
    this.#parts = parts;
  }

  /** The topics of marked namespaces that are not final. */
  get waiting(): LogCopy[] {
    return this.#parts.copies().filter(({ namespace, isFinal }) => this.moving.has(namespace) && !isFinal);
  }

  /** True if every topic is up to date or has failed for good. Topics whose clients are waiting have a round to themselves. */
  async run(): Promise<boolean> {
    const { attempts, copies } = this.#parts;
    const { waiting } = this;
    const isMoving = waiting.length > 0;
    let isComplete = !isMoving;
    const chosen = (isMoving ? waiting : copies().filter(({ isOpen }) => !isOpen)).filter((copy) => !this.#running.has(copy));
    await forEachOf(chosen, isMoving ? cutOverAtOnceMax : topicsAtOnceMax, async (copy) => {
      this.#running.add(copy);
      const step = (): Promise<void> => this.#step(copy).catch((error: unknown) => this.#rethrow(copy, error));
      const attempt = attempts.run(copy.topic, step, () => copy.reached).finally(() => this.#running.delete(copy));
      if (!(await (isMoving && this.#running.size < stragglersMax ? within(new RealClock(), stragglerMs, attempt) : attempt))) isComplete = false;
    });
    await this.#reload();
    return isComplete;
  }

  /** Until every topic is up to date, or clients are waiting. */
  async complete(): Promise<void> {
    while (this.waiting.length === 0 && !(await this.run())) await sleep(roundEveryMs);
  }

  async #step(copy: LogCopy): Promise<void> {
    const { redirect, redirects, handOver, options } = this.#parts;
    const isMoving = this.moving.has(copy.namespace);
    await (copy.isOpen ? copy.checkSource(isMoving) : copy.follow(isMoving));
    if (!redirects || !(copy.isOpen ? copy.isFinal : copy.isSealed)) return this.#checkDeadline(copy);
    // An earlier run may have been stopped while it had lifted the mark.
    if (!isMoving) await redirect.prepare(copy.namespace).then(() => redirect.mark(copy.namespace));
    this.moving.add(copy.namespace);
    handOver.noteTerminated(copy);
    if (!copy.isOpen && this.#mayOpen(copy)) await copy.open({ redirects, abandonsTransactions: options.abandonTransactions === true });
    // The release tries again, and reports a failure.
    if (copy.isFinal) await handOver.redirectConsumers(copy).catch(() => {});
  }

  /** A client can create a missing topic on the source whenever the mark is lifted for another, so such a topic opens last. */
  #mayOpen(copy: LogCopy): boolean {
    const mayNeedReload = ({ namespace, isOpen, log }: LogCopy): boolean => namespace === copy.namespace && !isOpen && !log?.isAbsent;
    if (!copy.lateSiblings.every(({ isOpen, hasRecordedSubscriptions }) => isOpen || hasRecordedSubscriptions)) return false;
    return copy.isPrepared && this.#parts.handOver.mayOpen(copy) && !(copy.log?.isAbsent && this.waiting.some(mayNeedReload));
  }

  #checkDeadline(copy: LogCopy): void {
    const { redirect, options } = this.#parts;
    if (!this.moving.has(copy.namespace)) return;
    const sinceMs = this.#unsealedSinceMs.getOrInsertComputed(copy, () => performance.now());
    if (performance.now() - sinceMs > (2 * redirect.checkSeconds + options.retryFor) * 1000)
      throw cliErrors.NOT_DONE(`Pulsar has not terminated ${copy.topic}: see its log, then run the command again or with --abort`);
  }

  #rethrow(copy: LogCopy, error: unknown): never {
    if (copy.isSealed) this.#parts.handOver.noteTerminated(copy);
    if (this.moving.has(copy.namespace) && (isLockedOut(error) || (copy.isSealed && isReaderError(error)))) this.#locked.add(copy);
    else if (isLockedOut(error) && this.#parts.redirects) this.moving.add(copy.namespace);
    throw error;
  }

  async #reload(): Promise<void> {
    const { attempts, handOver, redirect, copies } = this.#parts;
    const locked = [...this.#locked].filter((copy) => !this.#running.has(copy) && !attempts.failures.has(copy.topic));
    this.#locked.clear();
    const overdue = locked.filter((copy) => attempts.failingForMs(copy.topic) >= reloadAfterMs * 2 ** (this.#reloadsCounts.get(copy) ?? 0));
    for (const namespace of new Set(overdue.map((copy) => copy.namespace))) {
      const topics = locked.filter((copy) => copy.namespace === namespace);
      for (const copy of topics) this.#reloadsCounts.set(copy, (this.#reloadsCounts.get(copy) ?? 0) + 1);
      const refusal = await redirect.whyNotLift(namespace);
      if (refusal !== undefined) for (const { topic } of topics) attempts.failed(topic, refusal);
      else await handOver.reload(namespace, topics);
      // Clients may have reloaded or recreated topics while the mark was lifted.
      for (const copy of copies()) if (copy.namespace === namespace) copy.isFinal = false;
    }
  }
}
