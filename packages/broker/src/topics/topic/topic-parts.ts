import type { Position } from '@daybook/proto';
import type { SubscriptionExplanation } from '../../common/contract/explanation.js';
import type { ReadEntry } from '../../common/contract/topic.js';
import type { Compaction } from '../../features/compaction/compaction.js';
import type { TopicReplication } from '../../features/replication/topic-replication.js';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.js';
import type { ManagedLedger } from '../../storage/managed-ledger-api.js';
import type { PublishedTopic, Publishing } from '../publish/publishing.js';

/** A `PersistentTopic`, for the files beside it that it calls. */
export interface TopicParts extends PublishedTopic {
  readonly brokerId: string;
  readonly log: ManagedLedger;
  readonly publishing: Publishing;
  readonly compaction: Compaction;
  readonly replication: TopicReplication | undefined;
  readonly isSealed: boolean;
  readonly isLoading: boolean;
  backlogOf(name: string): Pick<ListedSubscription, 'cursor' | 'skip' | 'expire'>;
  policiesApplied(): Promise<void>;
  checkAges(): Promise<void>;
  read(position: Position): Promise<ReadEntry | undefined>;
  explainSubscription(name: string): SubscriptionExplanation;
}
