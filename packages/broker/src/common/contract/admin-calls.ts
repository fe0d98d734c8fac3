import type { EntryId, LedgerId, Position } from '@daybook/proto';
import type { QuotaValues } from './quotas.js';
import type { Resends, StoredSends } from './resends.js';
import type { InitialPosition } from './topic.js';

type Properties = readonly (readonly [string, string])[];

/** A change that applies to a plain topic, or to every partition or segment of a topic. Persisted in plans. */
export type Action =
  | {
      readonly kind: 'subscribe';
      readonly subscription: string;
      readonly initial: InitialPosition;
      /** See `SubscribeOptions`. */
      readonly isStartUnnamed?: boolean;
      readonly isReplicated: boolean;
      readonly properties: Properties | undefined;
    }
  /** Sets the fields that are given. */
  | {
      readonly kind: 'annotate';
      readonly subscription: string;
      readonly isReplicated?: boolean;
      readonly properties?: Properties;
      /** A new filter may reject unconsumed messages. */
      readonly mayDiscard?: boolean;
      /** The filter of the user token that asks for the change. */
      readonly imposedFilter?: string | undefined;
    }
  | {
      readonly kind: 'unsubscribe';
      readonly subscription: string;
      readonly isForced: boolean;
      /** The consumer that asks for it, and may be connected. */
      readonly consumerName?: string | undefined;
      /** Only if every partition has found it inactive for long enough. */
      readonly isExpiry?: true;
      /** The subscription is deleted only if it still has this incarnation tag. */
      readonly tag?: string | undefined;
      /** Only if it has no backlog. */
      readonly ifConsumed?: boolean;
    }
  /** `starts` are exceptions, by segment id. */
  | {
      readonly kind: 'seek';
      readonly subscription: string;
      readonly publishTimeMs: number;
      /** Skips no unacknowledged message. */
      readonly isReplay?: boolean;
      readonly starts?: Readonly<Record<number, InitialPosition>>;
    }
  | { readonly kind: 'skip'; readonly subscription: string }
  /** Without a subscription, on all. Older brokers take the age instead of the time. */
  | { readonly kind: 'expire'; readonly subscription: string | undefined; readonly publishTimeMs: number; readonly ageSeconds: number }
  | { readonly kind: 'truncate' | 'terminate' };

/** Where a subscription is to continue, and which one. It is fixed in advance, so that a late step drops no later message. */
export type Mark = readonly [LedgerId, EntryId, subscriptionId: number];

/** One partition's part of a stored operation. It has no effect once the operation has ended. */
export interface Step {
  readonly operationId: string;
  readonly mark: Mark;
}

/** Administration at a topic's owner. These calls are retried only if they have not reached the topic. */
export interface TopicCalls {
  /** Changes nothing, and rejects if `apply` would be refused. Null from a broker below feature level 5. */
  check(body: { readonly action: Action }): Promise<Mark | null>;
  /** Resolves with the last position for `terminate`. */
  apply(body: { readonly action: Action; readonly step?: Step | undefined }): Promise<Position | null>;
  /** Of producers, consumers and inbound replicators. With `ifConsumed`, it rejects if there are unconsumed messages. */
  connectionsCount(body: { readonly ifConsumed?: boolean | undefined }): Promise<number>;
  /** Whether one of the roles has used a subscription. Null if no role has, or if it does not exist. */
  isUsedBy(body: { readonly subscription: string; readonly roles: readonly string[] }): Promise<boolean | null>;
  /** Records that a role uses a subscription. */
  recordUse(body: { readonly subscription: string; readonly role: string }): Promise<void>;
  /** By producer name, in decimal. */
  lastSequenceIds(body: object): Promise<Record<string, string>>;
  /** The entries that hold any of these messages. Needs feature level 6. */
  storedSends(body: Resends): Promise<StoredSends[]>;
  /** Deletes a plain topic or one partition. */
  delete(body: { readonly force: boolean; readonly ifConsumed?: boolean | undefined }): Promise<void>;
  /** Called on the topic itself, whose owner then refuses automatic creation for a while. */
  deletePartitioned(body: { readonly force: boolean; readonly ifConsumed?: boolean | undefined }): Promise<void>;
  /** Rejects if a partition has unconsumed messages, or could confirm one during this operation. Needs feature level 6. */
  prepareDeletion(body: { readonly operationId: string; readonly force: boolean }): Promise<void>;
}

/** A namespace, or one of its bundles. */
export interface NamespacePart {
  readonly namespaceName: string;
  readonly bundle?: string | undefined;
}

/** What every broker does for its own topics. Each call may be repeated. */
export interface BrokerCalls {
  /** The non-persistent topics that it serves. */
  liveTopics(body: { readonly namespaceName: string }): Promise<string[]>;
  /** Rereads the policies of a partitioned topic. */
  refreshPolicies(body: { readonly topic: string }): Promise<void>;
  /** Applies the stored replication clusters. */
  applyClusters(body: { readonly namespaceName: string; readonly topic: string | undefined }): Promise<void>;
  usage(body: { readonly tenant: string }): Promise<QuotaValues>;
  unload(body: NamespacePart): Promise<void>;
  /** Without a subscription, of all. */
  clearBacklog(body: NamespacePart & { readonly subscription: string | undefined }): Promise<void>;
  /** With `isCheck`, it only rejects if the subscription has a consumer. */
  unsubscribe(body: NamespacePart & { readonly subscription: string; readonly isCheck: boolean }): Promise<void>;
}
