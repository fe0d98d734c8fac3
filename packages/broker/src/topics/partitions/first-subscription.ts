import { type MetadataStore, paths } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { changeRecord } from '../../cluster/policies/records.ts';
import type { FirstSubscription } from '../base/own-policies.ts';

/** The field `firstSubscription` of a partitioned topic's record. Persisted. */
interface Claim {
  readonly name: string;
  readonly claimedMs: number;
}

/** A subscription that has not reached a partition in this time was never created. */
const claimMaxMs = 60_000;

/** Each partition creates a subscription by itself, so the topic's record says which one is the first for all of them. */
export function firstSubscriptionOf({ store, clock }: { readonly store: MetadataStore; readonly clock: Clock }, topic: TopicName): FirstSubscription {
  const path = paths.partitionedTopic(topic);
  return {
    async decide(name, existing) {
      let first = existing ?? name;
      await changeRecord(store, path, (record) => {
        const claim = record.firstSubscription as Claim | undefined;
        const holds = claim !== undefined && (existing !== undefined || claim.name === name || clock.wallMs() - claim.claimedMs < claimMaxMs);
        first = holds ? claim.name : (existing ?? name);
        return holds || record.deleted ? undefined : { ...record, firstSubscription: { name: first, claimedMs: Math.floor(clock.wallMs()) } };
      });
      return first;
    },
    async forget(name) {
      await changeRecord(store, path, ({ firstSubscription, ...record }) =>
        (firstSubscription as Claim | undefined)?.name === name ? record : undefined,
      );
    },
  };
}
