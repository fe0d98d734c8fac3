// The language of test programs: plain JSON that java/Execution.java interprets. Every sequence of steps is valid, so that
// the shrinker can remove any of them: a step whose receiver, transaction or message does not exist is skipped.

export interface Program {
  /** Omitted: a non-partitioned topic. */
  partitions?: number;
  /** Omitted: bytes. */
  schema?: 'string' | 'avro' | 'json';
  steps: Step[];
}

/** A number is the first published message with at least that label, or else the last one. */
export type Position = 'earliest' | 'latest' | number;

/** A message id, or with `byTime` the publish time of that message. */
export interface Target {
  to: Position;
  byTime?: true;
}

/** Selects among a receiver's unacknowledged messages, sorted by label. `index` is taken modulo their number. */
export interface Selection {
  pick: 'all' | 'one' | 'allBut' | 'upTo' | 'from' | 'alternate';
  index?: number;
}

export interface Publish {
  op: 'publish';
  /** Messages carry the labels `first`, `first + 1`, ... */
  first: number;
  count: number;
  /** One character per message, repeated: `a` sets key a, `A` is its tombstone and `-` has no key. */
  keys?: string;
  /** Messages per batch. */
  batch?: number;
  batchByKey?: true;
  /** Makes each value large enough for about this many chunks. */
  chunks?: number;
  codec?: 'LZ4' | 'ZLIB' | 'ZSTD' | 'SNAPPY';
  /** Error of the producer's clock. */
  skewHours?: number;
  /** For Avro and JSON: 1 adds an optional field, and 2 is incompatible. */
  revision?: number;
  transaction?: string;
}

interface Receiver {
  name: string;
  readCompacted?: true;
  /** Includes the message that a reader starts at or a seek goes to. */
  inclusive?: true;
  queueSize?: number;
  /** Takes at most this many messages after each step and leaves the rest in the client's queue. */
  pace?: number;
}

export interface Subscribe extends Receiver {
  op: 'subscribe';
  /** Omitted: Exclusive. */
  type?: 'Failover' | 'Shared' | 'Key_Shared';
  consumers?: number;
  nonDurable?: true;
  latest?: true;
  /** Key_Shared consumers divide the hash range themselves. */
  sticky?: true;
  batchIndexAcks?: true;
  /** `grouped` acknowledgements also have receipts: nothing else tells when they were sent. */
  acks?: 'receipt' | 'grouped';
  autoAck?: true;
}

export interface Read extends Receiver {
  /** `read` opens a reader. `scan` reads while `hasMessageAvailable()` and closes it. */
  op: 'read' | 'scan';
  start: Position;
  hashRange?: [number, number];
  /** A scan seeks first. */
  seek?: Target;
}

export type Step =
  | Publish
  | Subscribe
  | Read
  | ({ op: 'ack'; name: string; how?: 'list' | 'cumulative'; transaction?: string } & Selection)
  | ({ op: 'nack'; name: string } & Selection)
  | ({ op: 'seek' | 'resetCursor' | 'createSubscription'; name: string } & Target)
  | { op: 'close' | 'reopen' | 'handOver' | 'unsubscribe' | 'redeliver' | 'lastMessageId' | 'hasMessageAvailable'; name: string }
  | { op: 'backlog' | 'clearBacklog'; name: string }
  | { op: 'skip'; name: string; count: number }
  | { op: 'expire'; name: string; to: Position }
  | { op: 'expireOlder'; name: string; seconds: number }
  | { op: 'commit' | 'abort'; transaction: string }
  | { op: 'compact' | 'unload' | 'trim' | 'disconnect' | 'tableView' | 'finish' };

/**
 * The outcome of one step. `result`, `error`, `hang` and `acknowledged` describe the call. The other keys name a receiver, followed
 * by a partition or key where order is defined only within one, and list the labels that arrived. `7#2` has the redelivery count 2.
 */
export type Observation = Record<string, string[]>;

export function describeStep({ op, ...options }: Step): string {
  const words = Object.entries(options).map(([key, value]) => {
    if (key === 'name') return String(value);
    return value === true ? key : `${key}=${typeof value === 'object' ? JSON.stringify(value) : value}`;
  });
  return [op, ...words].join(' ');
}

export function describeObservation(observation: Observation = {}): string {
  const parts = Object.entries(observation).map(([key, values]) => `${key}: ${abbreviate(values)}`);
  return parts.join('; ') || 'nothing';
}

/** Writes labels at equal distances as ranges: `3..9#1`, or `0,2..40` for every second one. */
function abbreviate(values: readonly string[]): string {
  const labelAt = (index: number): number => Number.parseInt(values[index] ?? '', 10);
  const words: string[] = [];
  for (let first = 0, last = 0; first < values.length; first = ++last) {
    const distance = labelAt(first + 1) - labelAt(first);
    while (distance > 0 && values[last + 1] === values[last]?.replace(/^\d+/, String(labelAt(last) + distance))) last++;
    if (last - first < (distance === 1 ? 2 : 4)) last = first;
    words.push(last === first ? String(values[first]) : `${labelAt(first)}${distance === 1 ? '' : `,${labelAt(first + 1)}`}..${values[last]}`);
  }
  return words.join(' ');
}
