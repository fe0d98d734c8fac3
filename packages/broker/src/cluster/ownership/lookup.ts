import { crc32 } from 'node:zlib';
import { mixed, type TopicName, topicNameOf } from '@daybook/proto';
import { isCoordinatorTopic } from '../../common/contract/transactions.ts';

const encoder = new TextEncoder();

/**
 * Which of the live brokers takes a bundle that nobody has: the one with the highest hash of both names. Brokers that see the same list agree without talking,
 * and when one comes or goes only its own bundles change hands. Undefined when there is none.
 */
export function chooseBroker(brokerIds: readonly string[], bundle: string): string | undefined {
  let best: string | undefined;
  let bestWeight = -1;
  for (const brokerId of brokerIds) {
    // A CRC is linear, so without mixing, similar ids would share the bundles unevenly.
    const weight = mixed(crc32(encoder.encode(`${brokerId} ${bundle}`)));
    if (weight > bestWeight || (weight === bestWeight && brokerId < best!)) {
      best = brokerId;
      bestWeight = weight;
    }
  }
  return best;
}

/** Each broker alone serves `pulsar/<broker id>`, which needs no namespace record. The name omits the brackets of an IPv6 address. */
export function healthCheckTopic(brokerId: string): TopicName {
  return topicNameOf('persistent', 'pulsar', brokerId.replace(/[[\]]/g, ''), 'healthcheck');
}

/** False for the topics of health checks and transaction coordinators. */
export function isUsersTopic(name: TopicName): boolean {
  return name.tenant !== 'pulsar' || (heartbeatBroker(name) === undefined && !isCoordinatorTopic(name));
}

/** The broker whose health-check namespace contains this topic. */
export function heartbeatBroker({ tenant, namespace }: Pick<TopicName, 'tenant' | 'namespace'>): string | undefined {
  if (tenant !== 'pulsar' || !namespace.includes(':')) return undefined;
  const colon = namespace.lastIndexOf(':');
  return namespace.indexOf(':') === colon ? namespace : `[${namespace.slice(0, colon)}]${namespace.slice(colon)}`;
}
