import {
  checkNewTopicName,
  type EncryptionKey,
  isAddressableFreeName,
  isValidFreeName,
  parseTopicName,
  partitionedTopicOf,
  protoErrors,
  type TopicName,
  topicNameOf,
} from '@daybook/proto';
import { recentValues } from '@daybook/runtime/internal';
import { schemaVersionBytes } from '../../common/contract/schemas.ts';
import type { AccessMode, Caller, InitialPosition, KeyRange, SubscribeOptions, SubscriptionType } from '../../common/contract/topic.ts';
import { parseFilter } from '../../common/filters/parse-filter.ts';
import { defaultDeadLetterTopic } from '../../common/payloads/letter-format.ts';
import { type PageRequest, parsePageRequest } from '../routing/history/history-page.ts';
import { parseReaderStart, type StartSearch } from '../routing/history/reader-start.ts';
import { isOrigin } from '../routing/topic-origin.ts';
import { readEncryptionKeys } from '../shared/encryption.ts';
import { Refused } from '../shared/error-mapping.ts';
import { parseRequestTarget, type RequestTarget } from '../shared/request-target.ts';
import { parseTopicEpochs, type TopicEpochs } from '../shared/topic-epochs.ts';
import type { Framing } from './consumer-socket.ts';

/** A path or parameter that cannot be taken, in Pulsar's words. */
export class InvalidParameter extends Refused {
  constructor(detail: string) {
    super(400, `Invalid query params: ${detail}`);
  }
}

export interface ProducerParameters {
  producerName: string | undefined;
  initialSequenceId: bigint | undefined;
  accessMode: AccessMode;
  /** Set if the client keeps the epochs of its exclusive access across connections. */
  topicEpochs?: TopicEpochs;
  /** The client encrypts its messages with them. */
  encryptionKeys: EncryptionKey[] | undefined;
  /** 0: none. */
  sendTimeoutMs: number;
  /** Of messages that do not say their own. */
  schemaVersion?: Uint8Array | undefined;
  /** One receipt may stand for all messages of a batch. */
  hasBatchReceipts?: boolean;
  /** The messages of a list are not stored as a batch. */
  hasSeparateEntries?: boolean;
  /** The client is told the cluster's identity. */
  isClusterTold?: boolean;
  /** The messages that the client has sent before. */
  resends?: { readonly firstSequenceId: number; readonly lastSequenceId: number };
  /** How a message's key chooses its partition. */
  hashingScheme: 'JavaStringHash' | 'Murmur3_32Hash';
  /** Messages without a key go to each partition in turn, else all to one. */
  isRoundRobin: boolean;
}

export interface ConsumerParameters extends Framing {
  /**
   * One literal with all fields that are set later, because V8 makes a large dictionary of what is merged from several parts. A reader's
   * subscription has no name yet.
   */
  subscribe: SubscribeOptions;
  /** Where a reader begins in partitions that do not begin at `subscribe.initial`. */
  partitionStarts?: ReadonlyMap<number, InitialPosition>;
  search?: StartSearch | undefined;
}

/** What a client asks for with the address of its WebSocket. */
export type SessionRequest = {
  readonly query: Query;
  /** A consumer of several topics: these, or those of its topic's namespace whose names the name matches. */
  readonly several?: readonly TopicName[] | 'pattern';
} & (
  | { kind: 'producer'; topic: TopicName; parameters: ProducerParameters }
  | { kind: 'consumer'; topic: TopicName; subscription: string; parameters: ConsumerParameters }
  | { kind: 'consumer'; topic: TopicName; subscription: string; parameters: ConsumerParameters; inbox: { filter?: string } }
  | { kind: 'reader'; topic: TopicName; parameters: ConsumerParameters }
  | { kind: 'reader'; topic: TopicName; parameters: ConsumerParameters; page: PageRequest }
);

type Query = ReadonlyMap<string, string>;

const queueSizeMax = 1000;
/** The sessions of a topic share its name, and whatever is derived from that. */
const recentNames = recentValues<TopicName>(4 * 1024 * 1024);
const nameOverheadBytes = 400;
/** The consumer behind an inbox. */
const inboxQuery: Query = new Map(Object.entries({ subscriptionType: 'Shared', subscriptionInitialPosition: 'Earliest', pullMode: 'true' }));

/**
 * `/ws/v2/producer/{domain}/{tenant}/{namespace}/{topic}`, the same with `reader`, and `/ws/v2/consumer/.../{topic}/{subscription}`. The path is split while
 * it is still encoded, so that a subscription may contain `%2F`; a topic may not contain a slash at all. Throws {@link Refused} or `PROTO_TOPIC_NAME_INVALID`.
 * The subscription of an inbox has the client's own name.
 */
export function parseSessionRequest(url: string, caller: Caller): SessionRequest {
  const target = parseRequestTarget(url);
  if (target === undefined) throw new Refused(400, 'Bad Message 400: the path has a broken escape');
  const { segments, query } = target;
  const [root, version, kind, ...rest] = segments;
  if (root === 'ws' && version === 'v3' && kind === 'consumer') return severalTopics(rest, target, caller);
  if (root === 'ws' && version === 'v2' && kind === 'inbox') {
    const source = subscriptionOf([...rest, caller.user?.name ?? caller.role ?? 'inbox'], target);
    if (source.topic.domain !== 'persistent') throw new InvalidParameter('an inbox requires a persistent topic');
    return { kind: 'consumer', query, ...source, parameters: consumerParameters(inboxQuery, source, caller), inbox: filterIn(query) };
  }
  if (root !== 'ws' || version !== 'v2' || (kind !== 'producer' && kind !== 'consumer' && kind !== 'reader' && kind !== 'history')) {
    throw new Refused(404, 'Not Found: WebSockets are at /ws/v2/{producer|consumer|reader}/persistent/{tenant}/{namespace}/{topic}');
  }
  if (kind === 'consumer') {
    const source = subscriptionOf(rest, target);
    return { kind, query, ...source, parameters: consumerParameters(query, source, caller) };
  }
  const topic = topicOf(rest);
  if (rest.length > 4) throw new InvalidParameter('Invalid topic name format: a topic name must not contain a slash');
  if (kind === 'history') return { kind: 'reader', query, topic, parameters: readerParameters(query, caller), page: parsePageRequest(query) };
  return kind === 'producer'
    ? { kind, query, topic, parameters: producerParameters(query) }
    : { kind, query, topic, parameters: readerParameters(query, caller) };
}

interface Source {
  readonly topic: TopicName;
  readonly subscription: string;
}

function subscriptionOf(parts: readonly string[], { endsWithSlash }: RequestTarget): Source {
  const subscription = parts[4];
  if (parts.length === 4 && endsWithSlash) throw new InvalidParameter('Empty subscription name');
  if (subscription === undefined || parts.length > 5) throw new InvalidParameter('Invalid topic name format');
  const topic = topicOf(parts);
  // A stored subscription may have a name that a new one cannot have. Its topic decides.
  const isValid = topic.domain === 'persistent' ? isAddressableFreeName : isValidFreeName;
  if (!isValid(subscription)) throw new InvalidParameter('Subscription name is not valid');
  return { topic, subscription };
}

export function topicOf([domain, tenant, namespace, local]: readonly string[]): TopicName {
  if (domain === undefined || tenant === undefined || namespace === undefined || local === undefined) {
    throw new InvalidParameter('Invalid topic name format');
  }
  const key = [domain, tenant, namespace, local].join('/');
  const known = recentNames.get(key);
  if (known !== undefined) return known;
  topicNameOf(domain, tenant, namespace, local);
  // It is valid, so no part has a slash. The parts of the URL would keep all of that in memory.
  const name = topicNameOf(...(key.split('/') as [string, string, string, string]));
  recentNames.set(key, name, { size: key.length + nameOverheadBytes });
  return name;
}

/** `/ws/v3/consumer/{subscription}?topics=T1,T2` or `?topicsPattern=...`: names as they are, short or in full. */
function severalTopics([subscription, ...more]: readonly string[], { query }: RequestTarget, caller: Caller): SessionRequest {
  const topics = query.get('topics');
  const pattern = query.get('topicsPattern');
  if ((topics === undefined) === (pattern === undefined)) {
    throw new InvalidParameter(topics === undefined ? 'Should set topics or topicsPattern' : 'Topics must be null when use topicsPattern');
  }
  if (subscription === undefined) throw new InvalidParameter('Empty subscription name');
  if (more.length > 0 || !isValidFreeName(subscription)) throw new InvalidParameter('Subscription name is not valid');
  const names = [...new Set((topics ?? pattern ?? '').split(topics === undefined ? /$^/ : ','))].map((text) => parseTopicName(text.trim()));
  const topic = names[0] as TopicName;
  if (pattern !== undefined && topic.domain !== 'persistent') throw new InvalidParameter('topicsPattern supports only persistent topics');
  const several = pattern === undefined ? names : 'pattern';
  const parameters = consumerParameters(query, { topic, subscription }, caller);
  const letters = parameters.subscribe.deadLetters;
  const target = letters && partitionedTopicOf(letters.topic).full;
  if (names.some((name) => partitionedTopicOf(name).full === target))
    throw new InvalidParameter(`the dead-letter topic ${target} cannot be one of the consumer's topics`);
  return { kind: 'consumer', query, topic, several, subscription, parameters };
}

function producerParameters(query: Query): ProducerParameters {
  const initialSequenceId = query.has('initialSequenceId') ? long(query, 'initialSequenceId') : undefined;
  const hashingScheme = choice(query, 'hashingScheme', ['JavaStringHash', 'Murmur3_32Hash'], 'JavaStringHash');
  const sendTimeoutMs = int(query, 'sendTimeoutMillis', 30_000);
  if (sendTimeoutMs < 0) throw new InvalidParameter('sendTimeout needs to be >= 0');
  const routing = choice(query, 'messageRoutingMode', ['SinglePartition', 'RoundRobinPartition', 'CustomPartition'], 'SinglePartition');
  choice(query, 'compressionType', ['NONE', 'LZ4', 'ZLIB', 'ZSTD', 'SNAPPY'], 'NONE');
  // It may do nothing: how messages are stored is nothing that a client sees.
  if (bool(query, 'batchingEnabled')) {
    int(query, 'batchingMaxMessages', 1000);
    int(query, 'batchingMaxPublishDelay', 10);
    if (int(query, 'maxPendingMessages', 0) < 0) throw new InvalidParameter('maxPendingMessages needs to be >= 0');
  }
  const encryptionKeys = query.has('encryptionKeys') ? readEncryptionKeys(query.get('encryptionKeys') as string) : undefined;
  if (query.has('encryptionKeys') && encryptionKeys === undefined) {
    throw new InvalidParameter('encryptionKeys must be {"name":{"keyValue":"<base64>","metadata":{}}} in base64: clients encrypt, not the broker');
  }
  const producerName = query.get('producerName')?.trim();
  // An addition to Pulsar's parameters, with the name and the values of its statistics.
  const accessMode = choice(query, 'accessMode', ['Shared', 'Exclusive', 'WaitForExclusive', 'ExclusiveWithFencing'], 'Shared');
  return {
    producerName: producerName === '' ? undefined : producerName,
    initialSequenceId,
    accessMode,
    ...(query.has('topicEpochs') && { topicEpochs: topicEpochs(query, accessMode) }),
    encryptionKeys,
    sendTimeoutMs,
    schemaVersion: query.has('schemaVersion') ? schemaVersionBytes(long(query, 'schemaVersion')) : undefined,
    ...(bool(query, 'batchReceipts') && { hasBatchReceipts: true }),
    ...(bool(query, 'separateEntries') && { hasSeparateEntries: true }),
    ...(bool(query, 'tellCluster') && { isClusterTold: true }),
    ...(query.has('resends') && { resends: resendsIn(query.get('resends') as string, producerName) }),
    hashingScheme,
    isRoundRobin: routing === 'RoundRobinPartition',
  };
}

/** Bounds the message ids that a session keeps for its resends. */
const resendsMax = 100_000;

/** The client library of 0.7.0 adds a third number, which is ignored. */
function resendsIn(text: string, producerName: string | undefined): NonNullable<ProducerParameters['resends']> {
  const [firstSequenceId = -1, last = -1] = /^\d+\.\d+(\.\d+)?$/.test(text) ? text.split('.').map(Number) : [];
  if (!producerName || firstSequenceId < 0 || last < firstSequenceId || !Number.isSafeInteger(last))
    throw new InvalidParameter('resends must be FIRST.LAST (two ascending sequence ids), and requires a producerName');
  return { firstSequenceId, lastSequenceId: Math.min(last, firstSequenceId + resendsMax - 1) };
}

function topicEpochs(query: Query, accessMode: AccessMode): TopicEpochs {
  if (accessMode === 'Shared') throw new InvalidParameter('topicEpochs requires an exclusive accessMode');
  const epochs = parseTopicEpochs(query.get('topicEpochs') as string);
  if (epochs === undefined) throw new InvalidParameter('topicEpochs must be "new", or the last value that the broker sent');
  return epochs;
}

function consumerParameters(query: Query, source: Source, caller: Caller): ConsumerParameters {
  const ackTimeoutMs = int(query, 'ackTimeoutMillis', 0);
  if (ackTimeoutMs !== 0 && ackTimeoutMs < 1000) throw new InvalidParameter('Ack timeout should be greater than 1000 ms');
  const type = choice(query, 'subscriptionType', ['Exclusive', 'Shared', 'Failover', 'Key_Shared'], 'Exclusive');
  const isDurable = choice(query, 'subscriptionMode', ['Durable', 'NonDurable'], 'Durable') === 'Durable';
  const position = choice(query, 'subscriptionInitialPosition', ['Latest', 'Earliest'], 'Latest');
  const size = queueSize(query);
  const consumerName = query.get('consumerName');
  if (consumerName?.trim() === '') throw new InvalidParameter('consumerName cannot be blank');
  const priorityLevel = int(query, 'priorityLevel', 0);
  if (priorityLevel < 0) throw new InvalidParameter('priorityLevel needs to be >= 0');
  const negativeAckDelayMs = int(query, 'negativeAckRedeliveryDelay', 60_000);
  if (negativeAckDelayMs < 0) throw new InvalidParameter('redeliveryDelay needs to be >= 0');
  const negativeAckDelayMaxMs = int(query, 'negativeAckRedeliveryDelayMax', negativeAckDelayMs);
  if (negativeAckDelayMaxMs < negativeAckDelayMs)
    throw new InvalidParameter('negativeAckRedeliveryDelayMax must not be below negativeAckRedeliveryDelay');
  const isCompacted = bool(query, 'readCompacted');
  if (isCompacted && type !== 'Exclusive' && type !== 'Failover')
    throw new InvalidParameter('readCompacted requires subscriptionType=Exclusive or Failover');
  if (isCompacted && query.has('maxRedeliverCount')) throw new InvalidParameter('readCompacted cannot be combined with maxRedeliverCount');
  const { worker, heldPerKeyMax, isPrioritized } = jobParameters(query, type);
  return {
    isBinary: bool(query, 'binary'),
    isTopicNamed: bool(query, 'topicNames'),
    hasResetNotices: bool(query, 'resetNotices'),
    hasRedeliveryNotices: bool(query, 'redeliveryNotices'),
    subscribe: {
      subscription: source.subscription,
      caller,
      isCompacted,
      type,
      isDurable,
      initial: position === 'Earliest' ? 'earliest' : 'latest',
      isStartUnnamed: !query.has('subscriptionInitialPosition'),
      consumerName,
      priorityLevel,
      keyRanges: keyRanges(query, type),
      filter: filterIn(query).filter,
      worker,
      heldPerKeyMax,
      isPrioritized,
      deadLetters: deadLetters(query, source),
      negativeAckDelayMaxMs,
      negativeAckDelayMs,
      ackTimeoutMs,
      flow: bool(query, 'pullMode') ? { kind: 'credit' } : { kind: 'window', size },
      hasHadTurn: false,
      isAdmitted: false,
      joinsChunks: true,
      origin: undefined,
    },
  };
}

function jobParameters(query: Query, type: SubscriptionType): Pick<SubscribeOptions, 'worker' | 'heldPerKeyMax' | 'isPrioritized'> {
  const worker = query.get('worker');
  const isPrioritized = bool(query, 'prioritizeTopics');
  if ((worker !== undefined || isPrioritized) && !bool(query, 'pullMode'))
    throw new InvalidParameter('worker and prioritizeTopics require pullMode=true');
  if (worker !== undefined && !/^\w{16,64}$/.test(worker)) throw new InvalidParameter('worker must have 16 to 64 letters or digits');
  if (isPrioritized && !query.has('topics')) throw new InvalidParameter('prioritizeTopics requires a list of topics');
  const heldPerKeyMax = query.has('concurrencyPerKey') ? int(query, 'concurrencyPerKey', 0) : undefined;
  if (heldPerKeyMax !== undefined && (heldPerKeyMax < 1 || type !== 'Shared'))
    throw new InvalidParameter('concurrencyPerKey must be at least 1, and requires subscriptionType=Shared');
  return { worker, heldPerKeyMax, isPrioritized };
}

/** `0-32767,40000-40000`: an addition to Pulsar's parameters, with the meaning of its sticky ranges. */
function keyRanges(query: Query, type: SubscriptionType): KeyRange[] | undefined {
  const text = query.get('keyRanges');
  if (text === undefined) return undefined;
  if (type !== 'Key_Shared' && type !== 'Exclusive') throw new InvalidParameter('keyRanges requires subscriptionType=Key_Shared or Exclusive');
  const ranges = text.split(',').map((part) => {
    const [, first, last] = /^(\d{1,5})-(\d{1,5})$/.exec(part) ?? [];
    return { first: Number(first), last: Number(last) };
  });
  if (!ranges.every(({ first, last }) => first <= last && last <= 65_535)) {
    throw new InvalidParameter(`keyRanges must look like 0-32767,40000-65535, not ${text.slice(0, 60)}`);
  }
  return ranges;
}

/** A bad filter is refused before anything is created. */
function filterIn(query: Query): { filter?: string } {
  const filter = query.get('filter');
  if (filter?.trim()) parseFilter(filter);
  return filter === undefined ? {} : { filter };
}

function deadLetters(query: Query, { topic, subscription }: Source): SubscribeOptions['deadLetters'] {
  const asked = query.get('deadLetterTopic');
  if (!query.has('maxRedeliverCount') && asked === undefined) return undefined;
  const maxRedeliverCount = int(query, 'maxRedeliverCount', 0);
  if (maxRedeliverCount <= 0) throw new InvalidParameter('MaxRedeliverCount must be > 0.');
  const name = asked ?? defaultDeadLetterTopic(topic, subscription);
  try {
    const target = parseTopicName(name);
    checkNewTopicName(target);
    if (target.domain === 'persistent' && partitionedTopicOf(target).full !== partitionedTopicOf(topic).full)
      return { maxRedeliverCount, topic: target };
  } catch (error) {
    if (!protoErrors.TOPIC_NAME_INVALID.is(error)) throw error;
  }
  throw new InvalidParameter(`dead letters cannot go to ${name.slice(0, 200)}: name another persistent topic as deadLetterTopic`);
}

/**
 * A reader is an Exclusive consumer with a subscription of its own that lives in memory: it holds nothing back from trimming and ends with its socket. Only
 * acknowledgements of what was delivered to it free a slot.
 */
function readerParameters(query: Query, caller: Caller): ConsumerParameters {
  const readerName = query.get('readerName')?.trim();
  const { initial, partitionStarts, search } = parseReaderStart({
    messageId: query.get('messageId'),
    last: query.get('last'),
    startTime: query.get('startTime'),
  });
  if (query.has('last') && (bool(query, 'readCompacted') || query.has('keyRanges')))
    throw new InvalidParameter('last cannot be combined with readCompacted or keyRanges');
  return {
    isBinary: bool(query, 'binary'),
    isTopicNamed: bool(query, 'topicNames'),
    isStartTold: bool(query, 'tellStart'),
    partitionStarts,
    search,
    subscribe: {
      subscription: '',
      caller,
      isReader: true,
      type: 'Exclusive',
      isDurable: false,
      consumerName: readerName === '' ? undefined : readerName,
      priorityLevel: 0,
      negativeAckDelayMs: 60_000,
      ackTimeoutMs: 0,
      flow: { kind: 'window', size: queueSize(query) },
      initial,
      keyRanges: keyRanges(query, 'Exclusive'),
      filter: filterIn(query).filter,
      hasGapNotices: bool(query, 'gapNotices'),
      hasPositionNotices: bool(query, 'positionNotices'),
      hasEndNotice: bool(query, 'endNotice'),
      isCompacted: bool(query, 'readCompacted'),
      needsDeletions: bool(query, 'deletions'),
      hasHadTurn: false,
      isAdmitted: false,
      joinsChunks: true,
      origin: undefined,
    },
  };
}

/** The origins that a client presents. */
export function originsIn(query: Query): string[] {
  const origins = query.get('origins')?.split(',') ?? [];
  if (!origins.every(isOrigin)) throw new InvalidParameter('origins must be a list of origins that a broker has sent');
  return origins;
}

function queueSize(query: Query): number {
  const size = int(query, 'receiverQueueSize', queueSizeMax);
  if (size < 0) throw new InvalidParameter('receiverQueueSize needs to be >= 0');
  return Math.min(Math.max(size, 1), queueSizeMax);
}

/** The refusal begins with Pulsar's. */
function integer(name: string, text: string, bits: number): bigint {
  const value = /^[+-]?\d{1,25}$/.test(text) ? BigInt(text.replace(/^\+/, '')) : undefined;
  if (value !== undefined && BigInt.asIntN(bits, value) === value) return value;
  throw new InvalidParameter(`For input string: "${text.slice(0, 60)}": ${name} must be a whole number of at most ${2n ** BigInt(bits - 1) - 1n}`);
}

function int(query: Query, name: string, fallback: number): number {
  const text = query.get(name);
  return text === undefined ? fallback : Number(integer(name, text, 32));
}

function long(query: Query, name: string): bigint {
  return integer(name, query.get(name) as string, 64);
}

/** `true` in any case is true, everything else is false. */
function bool(query: Query, name: string): boolean {
  return query.get(name)?.toLowerCase() === 'true';
}

function choice<T extends string>(query: Query, name: string, allowed: readonly T[], fallback: T): T {
  const text = query.get(name);
  if (text === undefined) return fallback;
  const found = allowed.find((value) => value === text);
  if (found === undefined) throw new InvalidParameter(`Invalid ${name} ${text.slice(0, 60)}: one of ${allowed.join(', ')}`);
  return found;
}
