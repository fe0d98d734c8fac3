import { paths, type Watch } from '@daybook/metadata';
import type { Logger } from '@daybook/runtime';
import { LiveRecords } from '../../cluster/policies/live-records.ts';
import { MessageRate, type RateLimit, unlimited } from '../../cluster/policies/message-rate.ts';
import { rateLimit } from '../../cluster/policies/rates.ts';
import type { BrokerContext } from '../../common/broker-context.ts';

export interface GroupRatesParts extends Pick<BrokerContext, 'clock' | 'store' | 'liveBrokers'> {
  readonly logger: Pick<Logger, 'info'>;
  /** What a resource group says. */
  readonly resourceGroup: (name: string) => Promise<Readonly<Record<string, unknown>> | undefined>;
}

export interface GroupRate {
  readonly publish: MessageRate;
  readonly dispatch: MessageRate;
}

/**
 * The rates of resource groups: all topics of a group's namespaces share them. Each broker lets its part pass, which is the limit divided by the number of brokers: no broker
 * has to know what the others do, and together they never exceed it.
 */
export class GroupRates {
  readonly #parts: GroupRatesParts;
  readonly #records: LiveRecords;
  readonly #groups = new Map<string, GroupRate>();
  readonly #watches: Watch[] = [];
  readonly #changed: (group: string) => void;
  #brokersCount = 1;

  /** `changed`: whoever waits for the rates of this group has to ask again. */
  constructor(parts: GroupRatesParts, changed: (group: string) => void) {
    this.#parts = parts;
    this.#changed = changed;
    const pathOf = (name: string) => paths.record(paths.resourceGroups, name);
    this.#records = new LiveRecords({ ...parts, pathOf, read: parts.resourceGroup });
  }

  /** Undefined for a namespace that is in no group. */
  of(name: unknown): GroupRate | undefined {
    if (typeof name !== 'string') return undefined;
    const known = this.#groups.get(name);
    if (known !== undefined) return known;
    if (this.#watches.length === 0) {
      this.#watches.push(this.#parts.store.watch(paths.brokers, () => void this.#countBrokers()));
      void this.#countBrokers();
    }
    const { clock } = this.#parts;
    const rate = { publish: new MessageRate(clock, 'ResourceGroup', unlimited), dispatch: new MessageRate(clock, 'ResourceGroup', unlimited) };
    this.#groups.set(name, rate);
    const follow = this.#records.follow(name, ({ publishRateInMsgs, publishRateInBytes, dispatchRateInMsgs, dispatchRateInBytes }) => {
      rate.publish.limit = this.#partOf(rateLimit({ messages: publishRateInMsgs, bytes: publishRateInBytes }));
      rate.dispatch.limit = this.#partOf(rateLimit({ messages: dispatchRateInMsgs, bytes: dispatchRateInBytes }));
      this.#changed(name);
    });
    this.#watches.push(follow);
    return rate;
  }

  close(): void {
    for (const watch of this.#watches.splice(0)) watch.stop();
  }

  #partOf(limit: RateLimit = unlimited): RateLimit {
    return { ...limit, messages: limit.messages / this.#brokersCount, bytes: limit.bytes / this.#brokersCount };
  }

  async #countBrokers(): Promise<void> {
    try {
      this.#brokersCount = Math.max(1, (await this.#parts.liveBrokers()).length);
      this.#records.tellAgain();
    } catch (error) {
      this.#parts.logger.info({ error }, 'cannot count the brokers: resource group rates are unchanged');
    }
  }
}
