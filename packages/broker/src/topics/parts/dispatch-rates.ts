import { MessageRate, noRates, type RateLevel, type RateLimit } from '../../cluster/policies/message-rate.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { subscriptionDispatchRate, topicDispatchRate } from '../../cluster/policies/rates.ts';
import type { Inflow } from '../../common/contract/traffic.ts';
import type { TopicHost } from '../base/topic-host.ts';

/** Gives a subscription its own rate, and those that it shares with the topic's others. */
export type DispatchRates = (subscription: string) => readonly MessageRate[];

/** `inflow` is what the topic's producers publish. */
export function dispatchRates(host: TopicHost, tenant: string, inflow: Inflow, policies: Readonly<Policies>): DispatchRates {
  const { clock } = host;
  const rateOf = (level: RateLevel, limit: RateLimit | undefined): MessageRate | undefined =>
    limit && new MessageRate(clock, level, limit, () => inflow.rate(clock.monoMs()));
  const ofGroup = host.groupRate(policies.resource_group_name)?.dispatch;
  const all = [rateOf('Topic', topicDispatchRate(policies)), ofGroup, host.accountOf(tenant)?.dispatch.rate, host.dispatchRate];
  const rates = all.filter((rate) => rate !== undefined);
  const shared = rates.length === 0 ? noRates : rates;
  return (subscription) => {
    const own = rateOf('Subscription', subscriptionDispatchRate(policies, subscription));
    return own === undefined ? shared : [own, ...shared];
  };
}
