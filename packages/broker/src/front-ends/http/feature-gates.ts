import type { Feature } from '@daybook/metadata';
import type { BrokerApi } from '../../common/contract/broker.js';
import type { Routes } from './route.js';

/** PUT and POST routes, by the last part of their path, that store something an older broker would misread or ignore. */
const gatedRoutes: Readonly<Record<string, Feature>> = {
  partitions: 'partitions',
  autoTopicCreation: 'partitions',
  compaction: 'compaction',
  compactionThreshold: 'compaction',
  deduplication: 'deduplication',
  deduplicationEnabled: 'deduplication',
  retention: 'retention',
  schema: 'schemas',
  terminate: 'termination',
  redrive: 'redrive',
  stampSender: 'senderStamps',
};

/** Applies the same gates to the policies with which a namespace is created. */
export function requirePolicySupport(broker: Pick<BrokerApi, 'features'>, policies: Readonly<Record<string, unknown>>): void {
  const refusal =
    (policies.subscription_auth_mode === 'Private' ? broker.features.refusal('userTokens') : undefined) ??
    (policies.stamp_sender === true ? broker.features.refusal('senderStamps') : undefined);
  if (refusal !== undefined) throw refusal;
}

/** Makes the gated routes fail until every member of the cluster supports their feature. */
export function withFeatureGates(routes: Routes, broker: Pick<BrokerApi, 'features'>): Routes {
  return {
    add(method, path, rule, schema, handler) {
      const last = method === 'PUT' || method === 'POST' ? path.slice(path.lastIndexOf('/') + 1) : '';
      routes.add(method, path, rule, schema, (call) => {
        const name = last === ':policy' ? call.parameter('policy') : last;
        const isPrivate = name === 'subscriptionAuthMode' && call.body.includes('Private');
        const feature = isPrivate ? 'userTokens' : Object.hasOwn(gatedRoutes, name) ? gatedRoutes[name] : undefined;
        const refusal = feature && broker.features.refusal(feature);
        if (refusal !== undefined) throw refusal;
        return handler(call);
      });
      return this;
    },
  };
}
