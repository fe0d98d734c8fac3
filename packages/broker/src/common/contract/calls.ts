import type { TopicName } from '@daybook/proto';
import type { BrokerCalls, TopicCalls } from './admin-calls.ts';
import type { GroupCalls } from './consumer-groups.ts';
import { topicErrors } from './errors.ts';
import type { SegmentCalls } from './scalable-topics.ts';
import type { Caller } from './topic.ts';
import type { TransactionCalls } from './transactions.ts';

/** The calls that run at a topic's owner, by service. Bodies and results travel as JSON. Only add calls and optional fields. */
export interface OwnerServices {
  readonly transaction: TransactionCalls;
  readonly segment: SegmentCalls;
  readonly group: GroupCalls;
  readonly topic: TopicCalls;
}

export type BodyOf<Call> = Call extends (body: infer Body) => unknown ? Body : never;
export type ResultOf<Call> = Call extends (body: never) => infer Result ? Awaited<Result> : never;

/** A topic or partition. With `incarnation`, its owner responds with `TOPIC_NOT_FOUND` if the topic has been recreated. */
export interface TopicRef {
  readonly name: TopicName;
  readonly incarnation?: string | undefined;
}

interface Services extends OwnerServices {
  readonly broker: BrokerCalls;
}

/** A call as it travels to one of the services `S`. */
export type CallRequest<S extends keyof Services = keyof Services> = S extends unknown
  ? {
      readonly service: S;
      readonly name: keyof Services[S];
      readonly body: object;
      /** Empty for the service `broker`. */
      readonly topic: string;
      readonly incarnation?: string | undefined;
      readonly caller?: Caller | undefined;
    }
  : never;

/** Runs a request's call. The sender's types vouch for the body. */
export function dispatch<Calls>(calls: Calls, { name, body }: { readonly name: keyof Calls; readonly body: object }): Promise<unknown> {
  if (calls[name] === undefined) throw topicErrors.UNSUPPORTED(`The call ${String(name)} between brokers`);
  return (calls[name] as (body: object) => Promise<unknown>)(body);
}

/** On whose behalf a call is made. Front ends check permissions first. */
export interface Requester {
  readonly caller?: Caller | undefined;
}

export type Outcome<T> = { readonly result: T } | { readonly error: unknown };

export interface Patience {
  /** How long a call waits for a topic that is changing owners. The default is 20 s. */
  readonly patienceMs?: number;
}

export interface Broadcast {
  /** How long each other broker may take. */
  readonly timeoutMs?: number;
  /** Only these brokers are called, once. */
  readonly brokerIds?: readonly string[];
}

export type BrokerOutcome<T> = Outcome<T> & { readonly brokerId: string };

/** Throws the first error. */
export function resultsOf<T>(outcomes: readonly Outcome<T>[]): T[] {
  return outcomes.map((outcome) => {
    if ('error' in outcome) throw outcome.error;
    return outcome.result;
  });
}
