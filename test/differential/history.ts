import type { Difference } from './difference.ts';
import type { Observation, Position, Publish, Read, Step, Subscribe, Target } from './program.ts';

export interface Message {
  label: number;
  /** Undefined for a message without a key. */
  key: string | undefined;
  isTombstone: boolean;
  partition: number;
  publish: Publish;
  /** Index of the step that published it. */
  at: number;
}

export const labelOf = (delivery: string): number => Number.parseInt(delivery, 10);
export const nameOf = (step: Step): string | undefined => ('name' in step ? step.name : undefined);

/** What a program did up to its first difference. The table of deliberate differences decides by these facts. */
export class History {
  readonly difference: Difference;
  readonly steps: readonly Step[];
  /** The step with the difference. */
  readonly step: Step;
  readonly messages: readonly Message[];
  readonly #observations: readonly Observation[];

  constructor(difference: Difference) {
    this.difference = difference;
    this.steps = difference.program.steps;
    this.step = difference.step;
    this.#observations = [...difference.agreed, { acknowledged: difference.pulsar.acknowledged ?? [] }];
    this.messages = this.steps.flatMap((publish, at) => {
      if (publish.op !== 'publish' || this.#observations[at]?.error !== undefined) return [];
      const { first, count, keys = '-' } = publish;
      return Array.from({ length: count }, (_, index) => {
        const letter = keys.charAt(index % keys.length);
        const key = letter === '-' ? undefined : letter.toLowerCase();
        // The router of java/Messages.java.
        const partition = (key?.charCodeAt(0) ?? first) % (difference.program.partitions ?? 1);
        return { label: first + index, key, isTombstone: /[A-Z]/.test(letter), partition, publish, at };
      });
    });
  }

  message(label: number): Message | undefined {
    return this.messages.find((message) => message.label === label);
  }

  /** The message that `position` meant at step `at`. */
  target(position: Position, at: number): Message | undefined {
    const published = this.messages.filter((message) => message.at < at);
    return typeof position === 'number' ? (published.find(({ label }) => label >= position) ?? published.at(-1)) : undefined;
  }

  receiver(name: string): Subscribe | Read | undefined {
    return this.steps.findLast((step): step is Subscribe | Read => ['subscribe', 'read', 'scan'].includes(step.op) && nameOf(step) === name);
  }

  /** Whether one of `ops` follows step `at`. */
  follows(at: number, ...ops: Step['op'][]): boolean {
    return this.steps.slice(at + 1).some(({ op }) => ops.includes(op));
  }

  /** Whether the latest compaction kept the message. */
  isInView(message: Message): boolean {
    const at = this.steps.findLastIndex(({ op }) => op === 'compact');
    return this.isLatest(message, at);
  }

  /** Whether the message was the value of its key at step `at`. */
  isLatest(message: Message | undefined, at: number): boolean {
    if (message?.key === undefined || message.isTombstone) return false;
    const versions = this.messages.filter((other) => other.key === message.key && other.at < at);
    return versions.findLast((other) => this.#isEffective(other.publish.transaction, other.at)) === message;
  }

  hasSoughtByTime(name: string | undefined): boolean {
    return this.steps.some((step) => nameOf(step) === name && ('byTime' in step || (step.op === 'scan' && step.seek?.byTime === true)));
  }

  /** The index of the first step that acknowledged the message, or -1. */
  acknowledgedAt(name: string, label: number): number {
    const receiver = this.receiver(name);
    return this.#observations.findIndex((observation, at) =>
      receiver?.op === 'subscribe' && receiver.autoAck
        ? received(observation, name).includes(label)
        : nameOf(this.steps[at] as Step) === name && observation.acknowledged?.includes(String(label)),
    );
  }

  /** Whether a receiver may know of keys: it has received messages, or was placed somewhere after the beginning. */
  hasPosition(receiver: Subscribe | Read): boolean {
    const isPlaced = receiver.op === 'subscribe' ? receiver.latest === true : (receiver.seek?.to ?? receiver.start) !== 'earliest';
    const moves = (step: Step): boolean => nameOf(step) === receiver.name && ('to' in step ? step.to !== 'earliest' : step.op === 'skip');
    return isPlaced || this.steps.some(moves) || this.#observations.some((observation) => received(observation, receiver.name).length > 0);
  }

  /** The messages that a subscription has acknowledged or was moved past, each with the index of the step that did it. */
  consumed(name: string): Map<number, number> {
    const consumed = new Map<number, number>();
    let receiver: Subscribe | undefined;
    let exists = false;
    const consume = (at: number, isBehind: (message: Message) => boolean): void => {
      for (const message of this.messages) if (message.at < at && isBehind(message)) consumed.set(message.label, at);
    };
    const move = (at: number, { to, byTime }: Target, isOnePartition: boolean): void => {
      const target = this.target(to, at);
      const moved = this.messages.filter((message) => message.at < at && (!isOnePartition || message.partition === (target?.partition ?? 0)));
      const reached = new Set<number>();
      for (const message of moved) {
        if (byTime ? isPublishedFrom(message, to, target) : to !== 'latest' && message.label >= (target?.label ?? 0)) reached.add(message.partition);
        if (reached.has(message.partition)) consumed.delete(message.label);
        else consumed.set(message.label, at);
      }
    };
    for (const [at, step] of this.steps.entries()) {
      const observation = this.#observations[at] ?? {};
      if (nameOf(step) === name && observation.error === undefined) {
        if (step.op === 'subscribe') receiver = step;
        const starts = (step.op === 'subscribe' && !exists) || (step.op === 'reopen' && receiver?.nonDurable);
        if (starts) move(at, { to: receiver?.latest ? 'latest' : 'earliest' }, false);
        if (step.op === 'read' || step.op === 'scan') move(at, step.seek ?? { to: step.start }, false);
        if (step.op === 'seek' || step.op === 'createSubscription') move(at, step, !step.byTime && typeof step.to === 'number');
        if (step.op === 'resetCursor') move(at, step, !step.byTime);
        if (step.op === 'clearBacklog' || (step.op === 'expireOlder' && step.seconds === 0)) consume(at, () => true);
        if (step.op === 'expire') consume(at, ({ label }) => label <= (this.target(step.to, at)?.label ?? -1));
        if (step.op === 'ack' && this.#isEffective(step.transaction, at))
          for (const label of observation.acknowledged ?? []) consumed.set(Number(label), at);
        exists = step.op !== 'unsubscribe' && (exists || step.op === 'subscribe' || step.op === 'createSubscription');
      }
      if (receiver?.autoAck) for (const label of received(observation, name)) consumed.set(label, at);
    }
    return consumed;
  }

  #isEffective(transaction: string | undefined, at: number): boolean {
    return transaction === undefined || this.steps.slice(at).some((step) => step.op === 'commit' && step.transaction === transaction);
  }
}

/** A batch has the publish time of its first message, so a target's whole publish step counts if it is batched. */
function isPublishedFrom({ label, publish }: Message, to: Position, target: Message | undefined): boolean {
  const skew = publish.skewHours ?? 0;
  if (target === undefined) return to !== 'latest' || skew > 0;
  const targetSkew = target.publish.skewHours ?? 0;
  return skew > targetSkew || (skew === targetSkew && label >= (target.publish.batch === undefined ? target.label : target.publish.first));
}

function received(observation: Observation, name: string): number[] {
  return Object.entries(observation).flatMap(([key, values]) => (key.split(' ')[0] === name && !key.endsWith(' queued') ? values.map(labelOf) : []));
}
