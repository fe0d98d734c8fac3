import { decodeMessage, type LedgerId, noEntry, parseJson, parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import type { StoredSchemas } from '../../../cluster/schemas/stored-schemas.ts';
import type { MessageFacts, ProducerSession, TopicProducer } from '../../../common/contract/topic.ts';
import { inWorker } from '../../../common/workers/in-worker.ts';
import { policiesInEvent } from './crossing-policies.ts';
import type { GlobalPolicies } from './global-policies.ts';

const eventBytesMax = 256 * 1024;
const waitingMax = 16;

/** The topic in which Pulsar keeps a namespace's topic policies. */
export function isPolicyEventsTopic(name: TopicName): boolean {
  return name.domain === 'persistent' && partitionedTopicOf(name).local === '__change_events';
}

export interface PolicyEventsParts {
  readonly broker: { readonly schemas: StoredSchemas; readonly replication: { readonly globalPolicies: GlobalPolicies } };
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
}

/** What a front end needs of a producer that only sends entries. */
export type EntryProducer = Pick<TopicProducer, 'producerName' | 'topicEpoch' | 'nextSequenceId' | 'isFull' | 'onDrain' | 'close'> & {
  publish(entry: Uint8Array, facts: MessageFacts): void;
};

/** Takes the place of `__change_events` for an authorised replicator of Pulsar. It applies global policies, and stores no entry. */
export class PolicyEvents implements EntryProducer {
  readonly producerName: string;
  readonly topicEpoch = undefined;
  readonly #parts: PolicyEventsParts;
  readonly #topic: TopicName;
  readonly #source: string;
  readonly #session: ProducerSession;
  #last: Promise<void> = Promise.resolve();
  #waitingCount = 0;
  #isClosed = false;

  constructor(parts: PolicyEventsParts, origin: { topic: TopicName; source: string; producerName: string }, session: ProducerSession) {
    this.#parts = parts;
    this.#topic = origin.topic;
    this.#source = origin.source;
    this.producerName = origin.producerName;
    this.#session = session;
  }

  get isFull(): boolean {
    return this.#waitingCount >= waitingMax;
  }

  nextSequenceId(): bigint {
    return 0n;
  }

  publish(entry: Uint8Array): void {
    const copy = Buffer.from(entry);
    this.#waitingCount++;
    this.#last = this.#last.then(async () => {
      try {
        if (!this.#isClosed) await this.#apply(copy);
        if (!this.#isClosed) this.#session.published({ ledgerId: -1 as LedgerId, entryId: noEntry }, 1);
      } catch (error) {
        this.close();
        this.#session.publishFailed(this.#waitingCount, error as Error);
      }
      this.#waitingCount--;
    });
  }

  onDrain(task: () => void): void {
    void this.#last.then(task);
  }

  close(): void {
    this.#isClosed = true;
  }

  async #apply(entry: Buffer): Promise<void> {
    const { broker, clock, logger } = this.#parts;
    const { metadata, payload } = decodeMessage(entry);
    if (metadata.markerType !== undefined || metadata.isNullValue || payload.length === 0) return;
    const version = metadata.schemaVersion?.length === 8 ? Number(Buffer.from(metadata.schemaVersion).readBigInt64BE()) : undefined;
    const schema = payload.length > eventBytesMax ? undefined : await broker.schemas.find(this.#topic, version);
    const [value] = schema ? await inWorker({ clock, owner: this.#topic.tenant }, 'decodeBase64Values', schema, [payload.toString('base64')]) : [];
    let event: ReturnType<typeof eventIn>;
    try {
      if (value === undefined || 'error' in value) throw new RangeError(value?.error ?? 'it has no schema, or is too large');
      event = eventIn(value.text, this.#topic);
    } catch (error) {
      return logger.warn({ topic: this.#topic.full, cluster: this.#source, error }, 'skipping a policy event that cannot be read');
    }
    if (event !== undefined) await broker.replication.globalPolicies.received(this.#source, event.name, event.policies);
  }
}

interface PulsarEvent {
  readonly actionType?: string;
  readonly topicPoliciesEvent?: Readonly<Record<'domain' | 'tenant' | 'namespace' | 'topic', string> & { policies?: Record<string, unknown> }>;
}

/** Undefined unless the event concerns the global policies of a topic in the same namespace. A deletion has no policies. */
function eventIn(text: string, { namespaceName }: TopicName): { name: TopicName; policies: Map<string, unknown> | undefined } | undefined {
  const { actionType, topicPoliciesEvent: event } = withoutUnions(parseJson(text)) as PulsarEvent;
  if (event?.domain !== 'persistent' || `${event.tenant}/${event.namespace}` !== namespaceName) return undefined;
  const name = parseTopicName(`persistent://${namespaceName}/${event.topic}`);
  if (name.namespaceName !== namespaceName) return undefined;
  if (actionType === 'DELETE') return { name, policies: undefined };
  return event.policies?.isGlobal === true ? { name, policies: policiesInEvent(event.policies) } : undefined;
}

/** Avro's JSON wraps a nullable value in an object that names its type. */
function withoutUnions(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(withoutUnions);
  const fields = (inner: object): object => Object.fromEntries(Object.entries(inner).map(([name, one]) => [name, withoutUnions(one)]));
  const [first, ...others] = Object.entries(value);
  if (first === undefined || others.length > 0) return fields(value);
  const [type, inner] = first;
  if (type === 'map') return fields(inner);
  return /^(string|boolean|int|long|double|array|org\.apache\..*)$/.test(type) ? withoutUnions(inner) : fields(value);
}
