import { type Check, defineCheck } from '../../checks.ts';
import type { World } from '../../world.ts';
import { type Sent, type Topic, Topics } from '../topics.ts';

const sendsSucceed = defineCheck(
  'send-fails',
  'client.md',
  'When a broker fails, the client switches, usually within a second, and resends what has no receipt.',
);
const sizeIsLimited = defineCheck('send-too-large', 'limits.md', 'A payload that is larger as sent, after compression.');
const terminationHolds = defineCheck('send-after-termination', 'routes.md', 'Terminates a topic: it permanently stops accepting messages');

const payloadBytesMax = 5 * 2 ** 20;
/** The effects of a fault last no longer. */
export const aftermathMs: number = 60_000;
/** A send that still waits so long after a fault has stalled. */
const failoverMs = 25_000;

/** What a step says about a message. */
export interface Outgoing {
  readonly key?: string;
  readonly color?: string;
  /** The payload is padded to this size. */
  readonly bytes?: number;
  readonly delayMs?: number;
  readonly idempotencyKey?: string;
  readonly sequenceId?: number;
}

export interface Origin {
  readonly producer: string;
  readonly role: string;
  readonly isChunked?: boolean;
}

export interface Receipt {
  readonly id?: string;
  readonly isDuplicate?: boolean;
}

export interface Rejection {
  readonly reason: string;
  /** The program was told that the message is not stored. */
  readonly isFinal: boolean;
  /** `own`: the program or its death has caused it. `fault`: any fault may. Without either, only a limit of the topic may. */
  readonly excuse?: 'own' | 'fault' | undefined;
}

/** One call that sends a message. A repeat has a payload of its own, so that the audit sees which of them is stored. */
export interface Call extends Outgoing {
  readonly topic: Topic;
  readonly role: string;
  readonly sent: Sent;
  readonly text: string;
  /** The promise by which it has to be refused. */
  forbiddenBy?: Check | undefined;
  receipt?: Receipt;
  rejection?: Rejection;
  endedMs?: number;
}

interface Period {
  readonly topic: Topic;
  untilMs: number;
}

/** The calls that send, and whether each of them was right to succeed or fail. */
export class Sends {
  readonly calls: Call[] = [];
  readonly terminated: Set<Topic> = new Set();
  readonly #world: World;
  readonly #limits: Period[] = [];
  readonly #holds: Set<{ readonly topic: Topic; readonly ended: Promise<unknown> }> = new Set();

  constructor(world: World) {
    this.#world = world;
  }

  begin(topic: Topic, { producer, role, isChunked = false }: Origin, outgoing: Outgoing): Call {
    const { key, color = 'red', bytes = 0, delayMs } = outgoing;
    const name = this.#world.part(Topics).nextMessageName();
    const begunMs = this.#world.nowMs;
    const dueMs = delayMs === undefined ? undefined : begunMs + delayMs;
    const sent: Sent = { name, key, properties: { color }, producer, begunMs, dueMs, isChunked, outcome: 'pending' };
    const call: Call = { ...outgoing, topic, role, sent, text: name.padEnd(bytes, ' .') };
    if (this.terminated.has(topic)) call.forbiddenBy = terminationHolds;
    if (bytes > payloadBytesMax && !isChunked) call.forbiddenBy = sizeIsLimited;
    topic.sent.push(sent);
    this.calls.push(call);
    return call;
  }

  async end(call: Call, result: Receipt | Rejection): Promise<void> {
    const { topic, sent } = call;
    call.endedMs = this.#world.nowMs;
    const outcome = 'reason' in result ? this.#rejected(call, result) : this.#accepted(call, result);
    this.#world.note(`${sent.name}: ${JSON.stringify(result)}`);
    if (outcome === 'confirmed') await Promise.all([...this.#holds].flatMap((hold) => (hold.topic === topic ? [hold.ended] : [])));
    Object.assign(sent, { outcome, endedMs: this.#world.nowMs }, outcome === 'confirmed' && { id: call.receipt?.id });
  }

  /** The topic may refuse sends or make them wait until the result is called. */
  limit(topic: Topic): () => void {
    const period = { topic, untilMs: Number.POSITIVE_INFINITY };
    this.#limits.push(period);
    return () => {
      period.untilMs = this.#world.nowMs;
    };
  }

  isLimited(topic: Topic, sinceMs: number): boolean {
    return this.#limits.some((period) => period.topic === topic && period.untilMs + aftermathMs >= sinceMs);
  }

  /** A transaction may hide the topic's later messages until the result is called. */
  hold(topic: Topic): () => void {
    let release = (): void => {};
    const hold = { topic, ended: new Promise<void>((resolve) => (release = resolve)) };
    this.#holds.add(hold);
    return () => {
      this.#holds.delete(hold);
      release();
    };
  }

  #accepted(call: Call, receipt: Receipt): Sent['outcome'] {
    const { forbiddenBy, sent } = call;
    call.receipt = receipt;
    if (forbiddenBy !== undefined && !receipt.isDuplicate) this.#world.check(forbiddenBy, false, () => `${sent.name} was accepted`);
    if (!receipt.isDuplicate) return 'confirmed';
    const hasOriginal = this.calls.some((other) => other.receipt?.isDuplicate === false && other.receipt.id === receipt.id);
    return hasOriginal ? 'refused' : 'unknown';
  }

  #rejected(call: Call, rejection: Rejection): Sent['outcome'] {
    const { topic, sent, forbiddenBy } = call;
    const { reason, excuse, isFinal } = rejection;
    call.rejection = rejection;
    const sinceMs = reason.startsWith('TIMEOUT') ? this.#world.nowMs - failoverMs : sent.begunMs - aftermathMs;
    const isDisturbed = excuse === 'fault' && !this.#world.isCalm(sinceMs);
    const isExcused = excuse === 'own' || isDisturbed || forbiddenBy !== undefined || this.isLimited(topic, sent.begunMs);
    this.#world.check(sendsSucceed, isExcused, () => `the send of ${sent.name} failed without a cause: ${reason}`);
    return isFinal ? 'refused' : 'unknown';
  }
}
