import { parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { passes } from '../../cluster/auth/passes.ts';
import type { Identity } from '../../common/contract/gate.ts';
import { refuseUser } from '../../common/contract/users.ts';
import { defaultDeadLetterTopic } from '../../common/payloads/letter-format.ts';
import { clientTarget, readerRules, type SessionRule } from '../shared/session-rights.ts';
import type { SessionRequest } from './session-request.ts';

interface Client {
  readonly identity: Identity;
  /** Another broker has checked the request and forwards it. */
  readonly isFromBroker: boolean;
}

/** Every rule that a client has to pass before its socket is opened, with the rule's target. */
export async function sessionRules(broker: BrokerApi, asked: SessionRequest, client: Client): Promise<readonly SessionRule[]> {
  const { topic } = asked;
  switch (asked.kind) {
    case 'producer':
      return [['producer', clientTarget(topic)]];
    case 'reader':
      return readerRules(topic);
    case 'consumer': {
      const { subscription, parameters } = asked;
      const letters = parameters.subscribe.deadLetters?.topic;
      if (letters !== undefined) refuseUser(client.identity, 'a dead-letter topic');
      const topics = asked.several ?? [topic];
      // A pattern stands for any topic of the namespace.
      const targets =
        topics === 'pattern' ? [{ tenant: topic.tenant, namespaceName: topic.namespaceName, isClientUse: true }] : topics.map(clientTarget);
      const consuming = targets.map((one): SessionRule => ['consumer', { ...one, subscription }]);
      const isFree = letters === undefined || (await isOwnDefault(broker, { topic, subscription, letters }, client));
      // The broker publishes dead letters for the consumer, which could otherwise write anywhere.
      return isFree ? consuming : [...consuming, ['producer', clientTarget(letters)]];
    }
  }
}

/**
 * A subscription's default dead-letter topic needs no permission, unless the name also is the default for a subscription of
 * another topic: `eu-billing` of `orders` must not write into the dead letters of `billing` of `orders-eu`.
 */
async function isOwnDefault(
  { gate, topics, partitionedTopics }: BrokerApi,
  { topic, subscription, letters }: { topic: TopicName; subscription: string; letters: TopicName },
  { identity, isFromBroker }: Client,
): Promise<boolean> {
  if (letters.namespaceName !== topic.namespaceName) return false;
  // A multi-topic consumer's default is named after its first topic.
  if (isFromBroker && letters.local.endsWith(`-${subscription}-DLQ`)) return true;
  if (letters.full !== defaultDeadLetterTopic(topic, subscription)) return false;
  for (let dash = subscription.indexOf('-'); dash >= 0; dash = subscription.indexOf('-', dash + 1)) {
    const other = parseTopicName(`${partitionedTopicOf(topic).full}-${subscription.slice(0, dash)}`);
    if (await passes(gate, 'consumer', identity, { ...clientTarget(other), subscription: subscription.slice(dash + 1) })) continue;
    if ((await topics.exists(other)) || (await partitionedTopics.find(other)) !== undefined) return false;
  }
  return true;
}
