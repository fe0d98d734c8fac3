import type { Clock } from '@daybook/runtime';
import type { SubscriptionType } from '../../../common/contract/topic.js';
import type { Dispatcher } from './dispatcher.js';
import { ExclusiveDispatcher } from './exclusive.js';
import { FailoverDispatcher } from './failover.js';
import { KeySharedDispatcher } from './key-shared.js';
import { SharedDispatcher } from './shared.js';

/** `partition`: of a partitioned topic. */
export function newDispatcher(type: SubscriptionType, { partition, clock }: { partition: number | undefined; clock: Clock }): Dispatcher {
  switch (type) {
    case 'Exclusive':
      return new ExclusiveDispatcher();
    case 'Shared':
      return new SharedDispatcher();
    case 'Failover':
      return new FailoverDispatcher(partition);
    case 'Key_Shared':
      return new KeySharedDispatcher(() => clock.wallMs());
  }
}
