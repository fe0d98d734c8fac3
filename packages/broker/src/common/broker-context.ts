import type { MetadataStore } from '@daybook/metadata';
import type { Clock, Logger, Random } from '@daybook/runtime';
import type { BrokerConfig } from './config/config.ts';

/** The surroundings that a broker passes to each of its services. */
export interface BrokerContext {
  readonly brokerId: string;
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly store: MetadataStore;
  /** Aborted when the broker closes. */
  readonly stop: AbortSignal;
  liveBrokers(): Promise<readonly string[]>;
}
