import type { Rule, Target } from '../contract/gate.js';
import { defaultDeadLetterTopic, type SessionRequest } from './session-request.js';

/** Every rule that a client has to pass before its socket is opened, with what it is about. */
export function sessionRules(asked: SessionRequest, { isFromBroker }: { isFromBroker: boolean }): readonly (readonly [Rule, Target])[] {
  const { topic } = asked;
  const target = targetOf(topic);
  switch (asked.kind) {
    case 'producer':
      return [['producer', target]];
    case 'reader':
      return [['consumer', target]];
    case 'consumer': {
      const { subscription, parameters } = asked;
      const letters = parameters.deadLetters?.topic;
      // The broker publishes there for the consumer, who could write anywhere otherwise. Its own dead letters are part of a subscription.
      // A multi-topic consumer's default is named after its first topic, and the broker that it connected to has checked that.
      const isOwn =
        letters === undefined ||
        (isFromBroker && letters.local.endsWith(`-${subscription}-DLQ`)) ||
        letters.full === defaultDeadLetterTopic({ topic, subscription });
      const topics = asked.several ?? [topic];
      // A pattern stands for any topic of the namespace.
      const targets = topics === 'pattern' ? [{ tenant: topic.tenant, namespaceName: topic.namespaceName }] : topics.map(targetOf);
      return [...targets.map((one) => ['consumer', { ...one, subscription }] as const), ...(isOwn ? [] : [['producer', targetOf(letters)] as const])];
    }
  }
}

function targetOf(topic: SessionRequest['topic']): Target {
  return { tenant: topic.tenant, namespaceName: topic.namespaceName, topic };
}
