// The one table of deliberate differences from Pulsar. `npm run docs` publishes it in docs/reference/differences.md.
import { type History, labelOf, type Message, nameOf } from './history.ts';
import type { Publish, Read, Step, Subscribe } from './program.ts';

interface Delivery {
  message: Message;
  receiver: Subscribe | Read;
  /** Index of the step by which the receiver's subscription acknowledged or passed the message, if it did. */
  consumedAt: number | undefined;
  history: History;
}

/** A row excuses single deliveries or one call's outcome. Everything else in the step must still be equal. */
export interface DeliberateDifference {
  situation: string;
  pulsar: string;
  daybook: string;
  reason: string;
  onlyFromPulsar?(delivery: Delivery): boolean;
  onlyFromDaybook?(delivery: Delivery): boolean;
  higherRedeliveryCount?(delivery: Delivery): boolean;
  call?(history: History): boolean;
}

const isCompacted = ({ message, receiver, history }: Delivery): boolean => receiver.readCompacted === true && history.follows(message.at, 'compact');
const isDue = ({ consumedAt }: Delivery): boolean => consumedAt === undefined;
/** Without batch index acknowledgements, the client tells the broker nothing until a whole batch is acknowledged. */
const mayBeDue = (delivery: Delivery): boolean =>
  isDue(delivery) || (delivery.message.publish.batch !== undefined && delivery.receiver.op === 'subscribe' && !delivery.receiver.batchIndexAcks);
const isShared = ({ receiver }: Delivery): boolean => 'type' in receiver && receiver.type !== 'Failover';
const hasSkew = ({ messages }: History): boolean => messages.some(({ publish }) => publish.skewHours !== undefined);

/** How many more entries Pulsar counts in a backlog or a topic than Daybook. NaN if the step returns no such number. */
const surplus = ({ difference }: History): number => Number(difference.pulsar.result?.[0]) - Number(difference.daybook.result?.[0]);

/** The batched publish that contains the message at which `op` last placed the subscription. */
function batchTargeted(history: History, op: 'createSubscription' | 'expire', name: string | undefined): Publish | undefined {
  const at = history.steps.findLastIndex((step) => step.op === op && step.name === name);
  const step = history.steps[at];
  const publish = step !== undefined && 'to' in step ? history.target(step.to, at)?.publish : undefined;
  return publish?.batch === undefined ? undefined : publish;
}

/** Undefined unless the step aborts a transaction in which the receiver acknowledged something. */
function wasInAbortedTransaction({ message, receiver: { name }, history }: Delivery): boolean | undefined {
  const { step, steps } = history;
  const acks = steps.filter((ack) => ack.op === 'ack' && ack.name === name && step.op === 'abort' && ack.transaction === step.transaction);
  return acks.length === 0 ? undefined : acks.includes(steps[history.acknowledgedAt(name, message.label)] as Step);
}

export const deliberateDifferences: readonly DeliberateDifference[] = [
  {
    situation: 'Seeking by time when producer clocks disagree',
    pulsar: 'Its binary search can skip messages',
    daybook: 'Goes to the first message whose publish time is at or after the target',
    reason: 'A seek must not lose messages.',
    onlyFromDaybook: (delivery) => hasSkew(delivery.history) && delivery.history.hasSoughtByTime(delivery.receiver.name) && isDue(delivery),
    call: (history) => hasSkew(history) && history.hasSoughtByTime(nameOf(history.step)) && surplus(history) < 0,
  },
  {
    situation: 'TTL, retention and age quotas when a producer clock is wrong',
    pulsar: 'Uses the publish time',
    daybook: 'Uses the time at which the broker stored the message',
    reason: "One producer's clock must not delete messages.",
    call: (history) => history.step.op === 'expireOlder' && hasSkew(history) && surplus(history) * (history.step.seconds === 0 ? 1 : -1) > 0,
  },
  {
    situation: 'TTL, expiry by time and backlog quotas for a delayed message',
    pulsar: 'Counts it from when it was published',
    daybook: 'Counts it from when it is due',
    reason: 'A confirmed message must not expire before anybody may receive it.',
  },
  {
    situation: 'A client without batch index acknowledgements gets a partly acknowledged batch',
    pulsar: 'Sends an ack set, so the client never completes the batch',
    daybook: '[Leaves out the acknowledged messages](subscriptions.md#batches)',
    reason: 'The others would come again after every restart.',
  },
  {
    situation: 'Expiring all messages (`expireMessages/0`) while a consumer is connected',
    pulsar: 'Declines if the backlog is small',
    daybook: 'Expires them',
    reason: 'The outcome should not depend on an estimate.',
    call: ({ step, difference }) => step.op === 'expireOlder' && step.seconds === 0 && difference.daybook.result?.[0] === '0',
  },
  {
    situation: 'An admin call creates a subscription at, or expires up to, a message inside a batch',
    pulsar: 'Acts on whole batches',
    daybook: 'Acts on exactly that message',
    reason: 'The id names one message.',
    onlyFromPulsar: (delivery) => {
      const { message, receiver, history } = delivery;
      return (
        !isDue(delivery) && (['createSubscription', 'expire'] as const).some((op) => batchTargeted(history, op, receiver.name) === message.publish)
      );
    },
    call: (history) => history.step.op === 'expire' && batchTargeted(history, 'expire', history.step.name) !== undefined && surplus(history) >= -1,
  },
  {
    situation: 'Unloading a topic, or acknowledging cumulatively, while a batch is partly acknowledged',
    pulsar: 'Can forget the earlier acknowledgements and redeliver those messages',
    daybook: 'Redelivers only the unacknowledged messages',
    reason: 'Acknowledgements are durable.',
    onlyFromPulsar: ({ message, receiver, consumedAt, history }) => {
      const forgets = (step: Step): boolean =>
        step.op === 'unload' || step.op === 'trim' || (step.op === 'ack' && step.how === 'cumulative' && step.name === receiver.name);
      return message.publish.batch !== undefined && consumedAt !== undefined && history.steps.slice(consumedAt + 1).some(forgets);
    },
  },
  {
    situation: 'Seeking back over a partly acknowledged batch',
    pulsar: 'Can skip its acknowledged messages',
    daybook: 'Delivers the whole batch',
    reason: 'A seek replays everything after its target.',
    onlyFromDaybook: (delivery) => {
      const { message, receiver, history } = delivery;
      const at = history.acknowledgedAt(receiver.name, message.label);
      return message.publish.batch !== undefined && isDue(delivery) && at >= 0 && history.follows(at, 'seek', 'resetCursor');
    },
  },
  {
    situation: 'A Java consumer seeks on several partitions of one broker',
    pulsar: "The client can discard a partition's first message",
    daybook: 'Waits for the other seeks before it delivers',
    reason: 'A seek must not lose messages.',
    // With any other target, an extra first message could also mean that Daybook starts too early.
    onlyFromDaybook: ({ message, receiver, history: { step, messages, difference } }) => {
      const rewinds = step.op === 'seek' && step.name === receiver.name && step.to === 'earliest';
      return rewinds && (difference.program.partitions ?? 1) > 1 && messages.find(({ partition }) => partition === message.partition) === message;
    },
  },
  {
    situation: 'Redelivery counts after the last consumer disconnects or the topic moves, or of a partly acknowledged batch',
    pulsar: 'Start again at 0, or can miss a redelivery',
    daybook: 'Keep counting',
    reason: 'A message that keeps failing must reach its dead-letter topic.',
    higherRedeliveryCount: ({ message: { publish }, receiver: { name }, history }) => {
      const at = history.steps.findIndex((step) => step.op === 'abort' || ((step.op === 'nack' || step.op === 'redeliver') && step.name === name));
      const isAcknowledged = (other: Message): boolean => other.publish === publish && history.acknowledgedAt(name, other.label) >= 0;
      const isPartial = publish.batch !== undefined && history.messages.some(isAcknowledged);
      return at >= 0 && (isPartial || history.follows(at, 'reopen', 'close', 'disconnect', 'seek', 'resetCursor', 'unload', 'trim'));
    },
  },
  {
    situation: 'Chunked messages on a Shared or Key_Shared subscription',
    pulsar: 'Can stall',
    daybook: 'Delivers and redelivers them whole, and keeps a key with the consumer that has part of a message',
    reason: 'A subscription must make progress.',
    onlyFromDaybook: (delivery) =>
      isShared(delivery) && isDue(delivery) && delivery.history.messages.some(({ publish }) => publish.chunks !== undefined),
  },
  {
    situation: 'Expiring up to a chunked message when all later messages are acknowledged',
    pulsar: 'Can leave a chunk in the backlog',
    daybook: 'Empties the backlog',
    reason: 'No message is left to deliver.',
    call: (history) => {
      const { step, steps, messages, difference } = history;
      if (step.op !== 'expire' || difference.daybook.result?.[0] !== '0') return false;
      const target = history.target(step.to, steps.length - 1);
      return (
        target?.publish.chunks !== undefined && messages.every(({ label }) => label <= target.label || history.acknowledgedAt(step.name, label) >= 0)
      );
    },
  },
  {
    situation: 'Acknowledging on a Key_Shared subscription after its consumer was replaced',
    pulsar: 'Can deliver an unacknowledged message to the new consumer twice',
    daybook: 'Delivers it once',
    reason: 'The consumer still holds it.',
    onlyFromPulsar: ({ message: { label }, receiver, history: { steps, difference } }) => {
      const at = steps.findLastIndex((step) => nameOf(step) === receiver.name && step.op !== 'ack');
      const wasHandedOver = Object.entries(difference.agreed[at] ?? {}).some(
        ([key, deliveries]) => key.startsWith(`${receiver.name} key `) && deliveries?.some((delivery) => labelOf(delivery) === label),
      );
      return steps[at]?.op === 'handOver' && wasHandedOver;
    },
  },
  {
    situation: 'Compacting chunked messages',
    pulsar: 'Keeps only the last chunk, so the key is lost',
    daybook: 'Keeps the whole message',
    reason: 'Compaction keeps the latest value of every key.',
    onlyFromDaybook: (delivery) => isCompacted(delivery) && delivery.message.publish.chunks !== undefined && isDue(delivery),
    call: (history) => {
      const { step, pulsar, daybook } = history.difference;
      if (!history.messages.some(({ publish, at }) => publish.chunks !== undefined && history.follows(at, 'compact'))) return false;
      if (step.op === 'tableView') {
        const [kept = [], all] = [pulsar, daybook].map(({ result }) => result?.[0]?.match(/\w=\d+/g)?.map((pair) => Number(pair.slice(2))));
        const isLatest = (label: number): boolean => history.isLatest(history.message(label), history.steps.length);
        return all !== undefined && kept.every((label) => all.includes(label)) && all.every(isLatest);
      }
      return step.op === 'scan' && pulsar.result?.[0] === 'stalled' && (daybook.result ?? daybook.error ?? daybook.hang) === undefined;
    },
  },
  {
    situation: 'Compacting large compressed batches',
    pulsar: 'Can fail',
    daybook: 'Succeeds',
    reason: 'Compaction works with every codec.',
    call: ({ step, difference, messages }) =>
      step.op === 'compact' &&
      difference.pulsar.result?.[0] === 'failed' &&
      (difference.daybook.result ?? difference.daybook.error ?? difference.daybook.hang) === undefined &&
      messages.some(({ publish }) => publish.codec !== undefined && publish.batch !== undefined),
  },
  {
    situation: 'A `readCompacted` consumer reconnects or asks for redelivery',
    pulsar: 'Can repeat acknowledged messages of the compacted view',
    daybook: 'Delivers only unacknowledged messages',
    reason: 'An old value must not follow a newer one.',
    onlyFromPulsar: (delivery) => isCompacted(delivery) && !isDue(delivery),
  },
  {
    situation: 'A `readCompacted` subscription fails over or asks for redelivery after its ledgers were deleted',
    pulsar: 'Can skip unacknowledged keys',
    daybook: 'Delivers them from the compacted view',
    reason: 'Unacknowledged messages are redelivered.',
    onlyFromDaybook: (delivery) =>
      isCompacted(delivery) &&
      mayBeDue(delivery) &&
      delivery.history.follows(delivery.message.at, 'trim') &&
      delivery.history.isInView(delivery.message),
  },
  {
    situation: 'A `readCompacted` reader starts at `latest` inclusively after all ledgers were deleted',
    pulsar: 'Delivers nothing',
    daybook: 'Delivers the last message of the compacted view',
    reason: 'That is the last message of the topic.',
    onlyFromDaybook: ({ message, receiver, history }) =>
      receiver.op !== 'subscribe' &&
      receiver.readCompacted === true &&
      receiver.inclusive === true &&
      history.follows(message.at, 'trim') &&
      history.messages.findLast((other) => other.partition === message.partition && history.isInView(other)) === message,
  },
  {
    situation: 'Compacting again when no new message is readable, such as behind an open transaction',
    pulsar: 'Shows the removed messages after the last live key again',
    daybook: 'Keeps the view unchanged',
    reason: 'Compaction does not undo itself.',
    onlyFromPulsar: (delivery) => {
      const { message, history } = delivery;
      const holdsBack = ({ publish, at }: Message): boolean => publish.transaction !== undefined && at > message.at && history.follows(at, 'compact');
      return isCompacted(delivery) && !history.isInView(message) && history.messages.some(holdsBack);
    },
  },
  {
    situation: 'A tombstone is compacted before a `readCompacted` consumer that may hold the key has read it',
    pulsar: 'Drops the tombstone',
    daybook: 'Delivers the tombstone',
    reason: 'A deleted key must disappear for every consumer.',
    onlyFromDaybook: (delivery) =>
      isCompacted(delivery) && delivery.message.isTombstone && mayBeDue(delivery) && delivery.history.hasPosition(delivery.receiver),
  },
  {
    situation: 'Backlog of a `readCompacted` subscription',
    pulsar: 'Includes entries that compaction removed, and keeps their ledgers',
    daybook: 'Releases them, also for a later consumer without `readCompacted`',
    reason: 'The consumer never receives them, so it cannot acknowledge them one by one.',
    onlyFromPulsar: ({ message, receiver, history }) =>
      !receiver.readCompacted &&
      history.steps.some((step) => step.op === 'subscribe' && step.name === receiver.name && step.readCompacted) &&
      history.follows(message.at, 'compact') &&
      !history.isInView(message),
    call: (history) => {
      const readsView = (step: Step): boolean =>
        step.op === 'subscribe' && step.readCompacted === true && (history.step.op === 'trim' || step.name === nameOf(history.step));
      const hasRemovals = history.messages.some((message) => history.follows(message.at, 'compact') && !history.isInView(message));
      return history.steps.some(readsView) && hasRemovals && surplus(history) > 0;
    },
  },
  {
    situation: 'Entry counts, `msgBacklog` and the last message after a transaction ends',
    pulsar: 'Include its commit or abort marker',
    daybook: 'Include only messages',
    reason: 'Daybook writes no markers into topics.',
    // A reader that starts at `latest` inclusively goes to the last message.
    onlyFromDaybook: ({ message, receiver, history }) =>
      receiver.op !== 'subscribe' &&
      receiver.inclusive === true &&
      history.follows(message.at, 'commit', 'abort') &&
      history.messages.findLast(({ partition }) => partition === message.partition) === message,
    call: (history) => {
      const endedCount = history.steps.filter(({ op }) => op === 'commit' || op === 'abort').length;
      const { step, daybook } = history.difference;
      if (step.op === 'hasMessageAvailable') {
        const hasMessage = Object.keys(daybook).some((key) => key.split(' ')[0] === step.name);
        return endedCount > 0 && hasMessage && daybook.result?.[0] === 'true';
      }
      return surplus(history) > 0 && surplus(history) <= endedCount * (history.difference.program.partitions ?? 1);
    },
  },
  {
    situation: 'A transaction with acknowledgements is aborted',
    pulsar: 'Also redelivers the rest of their batches, or on Exclusive and Failover every unacknowledged message',
    daybook: "Redelivers the transaction's messages, even if compaction has removed them",
    reason: 'The consumer still holds the others.',
    onlyFromPulsar: (delivery) =>
      (!isShared(delivery) || delivery.message.publish.batch !== undefined) && isDue(delivery) && wasInAbortedTransaction(delivery) === false,
    onlyFromDaybook: (delivery) => isCompacted(delivery) && wasInAbortedTransaction(delivery) === true,
  },
  {
    situation: 'A cumulative acknowledgement covers messages that another open transaction has acknowledged',
    pulsar: 'Accepts it',
    daybook: 'Reports a transaction conflict',
    reason: 'Two transactions must not consume the same message.',
    call: ({ step, steps, difference }) =>
      step.op === 'ack' &&
      step.how === 'cumulative' &&
      difference.daybook.error?.[0] === 'TransactionConflictException' &&
      steps.some((other) => other.op === 'ack' && other.name === step.name && ![undefined, step.transaction].includes(other.transaction)),
  },
  // Generated programs do not reach the remaining situations.
  {
    situation: 'Receipt for an acknowledgement',
    pulsar: 'Is sent before the acknowledgement is stored',
    daybook: 'Is sent once it is stored',
    reason: 'A receipt must survive a failover.',
  },
  {
    situation: 'Cumulative acknowledgement with a receipt on a Shared subscription',
    pulsar: 'Is ignored',
    daybook: 'Is refused',
    reason: 'A request either acts or fails.',
  },
  {
    situation: 'Backlog of batched messages',
    pulsar: '`msgBacklog` counts entries',
    daybook: 'The same, and `backlogMessages` counts messages',
    reason: 'Operators need exact counts, and tools rely on the old field.',
  },
  {
    situation: 'Number of message properties',
    pulsar: 'Limited only by the message size',
    daybook: 'At most 32,768',
    reason: 'The cost of one message is bounded.',
  },
  {
    situation: 'Enabling `schemaValidationEnforced`',
    pulsar: 'Affects producers that connect later',
    daybook: 'Also refuses messages of connected producers',
    reason: 'A policy applies to every client.',
  },
  {
    situation: 'A typed consumer on an empty topic with untyped clients; a Go bytes client on a typed topic; a typed schema after `NONE`',
    pulsar: 'Refuses',
    daybook: 'Accepts',
    reason: 'Programs written for earlier Daybook releases rely on it.',
  },
  {
    situation: 'A consumer with the registered schema under `ALWAYS_INCOMPATIBLE`, or with a backward compatible one under `FULL_TRANSITIVE`',
    pulsar: 'Refuses',
    daybook: 'Accepts',
    reason: 'The consumer can read every message.',
  },
  {
    situation: 'A key-value schema changes its primitive key type',
    pulsar: 'Accepts',
    daybook: 'Refuses',
    reason: 'Old keys would become unreadable.',
  },
  {
    situation: 'No retention is configured',
    pulsar: 'Deletes the messages that no subscription needs',
    daybook: 'Applies its [default retention](../retention.md)',
    reason: 'A message must not be deleted before anyone could read it.',
  },
  {
    situation: 'A WebSocket consumer or a REST call creates the first subscription, and names no position',
    pulsar: 'Starts it at the end',
    daybook: 'Gives it the [waiting messages](../retention.md), which also count towards backlog quotas',
    reason: 'A producer may start before its consumer.',
  },
  {
    situation: 'A topic that was created by name is not used',
    pulsar: 'Deletes it as inactive',
    daybook: 'Keeps it',
    reason: 'Somebody has asked for the topic.',
  },
  {
    situation: 'A seek, or the start of a WebSocket reader, names an id that the topic cannot have issued',
    pulsar: 'Goes to the nearest position',
    daybook: 'Refuses',
    reason: "Another topic's id must not skip messages.",
  },
];
