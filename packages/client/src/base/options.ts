import { badArgument, wellFormed } from './errors.ts';
import type {
  ClientOptions,
  ConsumerOptions,
  NackOptions,
  ProducerOptions,
  ReaderOptions,
  RunOptions,
  SendOptions,
  TableViewOptions,
} from './types.ts';

/** One of these words, a whole number from this one on, or what `typeof` says; texts are not empty. */
type Kind = readonly string[] | number | 'string' | 'boolean' | 'function' | 'object' | 'schema' | 'date' | 'text' | 'any';
export type Kinds<Options> = Readonly<Record<keyof Options, Kind>>;

const client: Kinds<ClientOptions> = {
  url: 'any',
  token: 'any',
  timeoutMs: 'any',
  connectTimeoutMs: 'any',
  isMultiplexed: 'boolean',
  onConnection: 'function',
  openTelemetry: 'object',
  fetch: 'function',
  WebSocket: 'function',
};
const producer: Kinds<ProducerOptions & { schema: unknown }> = {
  schema: 'schema',
  schemaVersion: 0,
  name: 'string',
  accessMode: ['Shared', 'Exclusive', 'WaitForExclusive', 'ExclusiveWithFencing'],
  routing: ['RoundRobinPartition', 'SinglePartition'],
  isBatching: 'boolean',
  queueBytesMax: 1,
};
const consumer: Kinds<ConsumerOptions> = {
  schema: 'schema',
  type: ['Exclusive', 'Failover', 'Shared', 'Key_Shared'],
  start: ['latest', 'earliest'],
  isDurable: 'boolean',
  name: 'string',
  prefetchCount: 0,
  retryDelayMs: 0,
  retryDelayMaxMs: 0,
  deadLetters: 'object',
  ackTimeoutMs: 1_000,
  concurrencyPerKey: 1,
  isPrioritized: 'boolean',
  filter: 'text',
};
const deadLetters: Kinds<NonNullable<ConsumerOptions['deadLetters']>> = { maxRetries: 1, topic: 'string' };
const reader: Kinds<ReaderOptions> = {
  schema: 'schema',
  startAfter: 'string',
  last: 1,
  startTime: 'date',
  isCompacted: 'boolean',
  prefetchCount: 0,
  filter: 'text',
};
const history = { schema: 'schema', count: 1, before: 'string', filter: 'text', timeoutMs: 'any', signal: 'any' } as const;
const inbox = { schema: 'schema', last: 1, filter: 'text' } as const;
const tableView: Kinds<TableViewOptions> = { schema: 'schema' };
const run: Kinds<RunOptions> = { concurrency: 1, onError: 'function' };
const nack: Kinds<Omit<NackOptions, 'delayMs'>> = { reason: 'text', isFinal: 'boolean' };
/** `membersOf` checks the values, which it has to look at anyway. */
const send: Kinds<SendOptions> = {
  key: 'any',
  properties: 'any',
  eventTime: 'any',
  deliverAfterMs: 'any',
  deliverAt: 'any',
  idempotencyKey: 'any',
  sequenceId: 'any',
  timeoutMs: 'any',
  signal: 'any',
};

const kindsOf = { client, producer, consumer, deadLetters, reader, history, inbox, tableView, run, nack, transaction: { timeoutMs: 1 } };

/** For programs without types, where an option with a wrong name or value would be as if it was not there. */
export function checkOptions(of: keyof typeof kindsOf, options: object): void {
  checkAgainst(kindsOf[of], of, options);
}

/** It runs for every message, so it allocates nothing unless a name is wrong. Transactions add `txnId`. */
export function checkSendOptions(options: object): void {
  for (const name in options) if (!(name in send) && name !== 'txnId') checkAgainst(send, 'send', { [name]: undefined });
}

export function checkAgainst(kinds: Readonly<Record<string, Kind>>, of: string, options: object): void {
  for (const [name, value] of Object.entries(options)) {
    const kind = kinds[name];
    if (kind === undefined) throw badArgument(`${of} has no option "${name}"; valid options: ${Object.keys(kinds).join(', ')}`);
    // A failure must be reported whatever its text is.
    if (typeof value === 'string' && name !== 'reason') wellFormed(`the option ${name} of ${of}`, value);
    if (value !== undefined && !isOf(kind, value)) {
      throw badArgument(
        `the option ${name} of ${of} must be ${textOf(kind)}, not ${typeof value === 'string' ? JSON.stringify(value) : String(value)}`,
      );
    }
  }
}

function isOf(kind: Kind, value: unknown): boolean {
  if (typeof kind === 'number') return Number.isSafeInteger(value) && (value as number) >= kind;
  if (typeof kind !== 'string') return kind.includes(value as string);
  if (kind === 'schema') return typeof (value as { parse?: unknown } | null)?.parse === 'function';
  if (kind === 'date') return Number.isFinite((value as Date | null)?.getTime?.());
  if (kind === 'text') return typeof value === 'string';
  return kind === 'any' || (typeof value === kind && value !== null && value !== '');
}

function textOf(kind: Kind): string {
  if (typeof kind === 'number') return `a whole number of at least ${kind}`;
  if (typeof kind !== 'string') return `one of ${kind.join(', ')}`;
  if (kind === 'schema') return 'a zod schema or the result of recordSchema';
  if (kind === 'date') return 'a valid Date';
  if (kind === 'text') return 'a string';
  return kind === 'string' ? 'a non-empty string' : `of type ${kind}`;
}
