import type { EndReason, MessageIds, SeekTarget, SkipTarget, SubscriptionType } from '../../../common/contract/topic.ts';
import type { RateWindow, Traffic } from '../../../common/contract/traffic.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { Consumer } from '../base/consumer.ts';
import type { Obstacle } from '../base/explain.ts';
import type { Throttle } from '../base/throttle.ts';
import type { EntryReader } from './entry-reader.ts';

export interface ListedConsumer
  extends Pick<Consumer, 'traffic' | 'caller' | 'consumerName' | 'heldCount' | 'connectedSinceMs' | 'session'>,
    Partial<Pick<Consumer, 'retrying' | 'unackedMax' | 'keyRanges' | 'entryBuckets' | 'allowsOutOfOrder'>> {
  readonly permits: { readonly available: number };
  end(reason: EndReason): void;
}

/** A subscription or a reader, as statistics show it and operators move it. A reader lacks the optional members. */
export interface ListedSubscription {
  readonly name: string;
  readonly isDurable: boolean;
  readonly cursor: Cursor;
  readonly type: SubscriptionType | undefined;
  readonly traffic: Traffic;
  readonly throttle: Throttle;
  readonly consumers: readonly ListedConsumer[];
  readonly activeConsumer: ListedConsumer | undefined;
  readonly reader: Pick<EntryReader, 'position' | 'isReading' | 'isReadingAgain' | 'isWaitingForAppend'>;
  readonly unackedCount: number;
  readonly missedCount: number;
  readonly undeliverableCount: number;
  readonly lastMarkDeleteAdvancedMs: number;
  readonly delayed?: { readonly count: number; readonly bytesCount: number };
  readonly replayCount?: number;
  readonly jobCounts?: Readonly<Record<'running' | 'retrying', { readonly messagesCount: number }>>;
  readonly isBlockedOnUnacked?: boolean;
  readonly expiredCount?: number;
  readonly expireRate?: RateWindow | undefined;
  readonly lastExpiredMs?: number;
  explain(): Obstacle[];
  seek(to: SeekTarget, how?: { isReplay?: boolean }): Promise<void>;
  skip(what: SkipTarget): Promise<number>;
  expire(upTo: MessageIds): Promise<number>;
}
