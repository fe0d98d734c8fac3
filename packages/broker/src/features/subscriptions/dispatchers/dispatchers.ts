import type { Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { SubscriptionType } from '../../../common/contract/topic.js';
import type { Dispatcher } from './dispatcher.js';
import { ExclusiveDispatcher } from './exclusive.js';
import { FailoverDispatcher } from './failover.js';
import { KeySharedDispatcher } from './key-shared.js';
import { SharedDispatcher } from './shared.js';

interface DispatcherParts {
  /** Of a partitioned topic. */
  readonly partition: number | undefined;
  readonly clock: Clock;
  readonly log: { readonly terminatedAt: Position | undefined };
}

export function newDispatcher(type: SubscriptionType, { partition, clock, log }: DispatcherParts): Dispatcher {
  switch (type) {
    case 'Exclusive':
      return new ExclusiveDispatcher();
    case 'Shared':
      return new SharedDispatcher();
    case 'Failover':
      return new FailoverDispatcher(partition, () => log.terminatedAt !== undefined);
    case 'Key_Shared':
      return new KeySharedDispatcher(() => clock.wallMs());
  }
}
