import type { Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { SubscriptionType } from '../../../common/contract/topic.ts';
import type { Dispatcher } from './dispatcher.ts';
import { ExclusiveDispatcher } from './exclusive.ts';
import { FailoverDispatcher } from './failover.ts';
import { KeySharedDispatcher } from './key-shared.ts';
import { SharedDispatcher } from './shared.ts';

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
