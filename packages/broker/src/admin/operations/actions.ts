import { comparePositions, type Position, partitionedTopicOf } from '@daybook/proto';
import type { Random } from '@daybook/runtime';
import type { Action, ExclusiveProducer, Mark } from '../../common/contract/admin-calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { scalableErrors } from '../../common/contract/scalable-topics.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { subscriptionIdOf, withNewSubscriptionId } from '../../features/subscriptions/base/subscription-id.ts';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { admitSubscription } from '../../topics/base/admission.ts';
import { startInView } from '../../topics/base/start-position.ts';
import { hasExpired } from '../../topics/parts/unused-subscriptions.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { persistent } from '../../topics/topic/topic.ts';
import { checkLoss } from './loss-checks.ts';
import { checkEpoch, checkProducer, producerOf } from './producer-termination.ts';

/* What an action does to one topic or partition that this broker serves. */

/** Rejects if the action would be refused. Otherwise it returns the partition's mark. */
export async function checkAction(topic: PersistentTopic, action: Action): Promise<Mark> {
  let mark = topic.lastPosition;
  if ('isReplicated' in action && action.isReplicated && topic.isSegment && topic.replication?.isActive)
    throw scalableErrors.NOT_APPLICABLE('Replicating a subscription', partitionedTopicOf(topic.name).full);
  if (action.kind === 'subscribe') {
    await topic.policiesApplied();
    if (topic.subscriptionNames.includes(action.subscription)) throw topicErrors.SUBSCRIPTION_EXISTS();
    admitSubscription(topic.name, topic.subscriptions, action.subscription);
  } else if (action.kind === 'unsubscribe') {
    const subscription = topic.subscriptions.listed(action.subscription);
    const isInUse = action.isExpiry
      ? !hasExpired(topic.subscriptions.get(action.subscription), topic.deletionRules)
      : hasOtherConsumers(subscription, action.consumerName);
    if (isInUse && !action.isForced) throw topicErrors.SUBSCRIPTION_IN_USE();
  } else if (action.kind === 'annotate') {
    if (!topic.subscriptions.listed(action.subscription).isDurable) throw topicErrors.UNSUPPORTED('Storing properties on a non-durable subscription');
  } else if (action.kind === 'skip' || action.kind === 'expire') {
    if (action.subscription !== undefined) topic.backlogOf(action.subscription);
  } else if (action.kind === 'truncate') {
    mark = await topic.storage.prepareTruncation();
  } else if (action.kind === 'seek') {
    if (!topic.subscriptions.listed(action.subscription).isDurable && topic.isSegment)
      throw scalableErrors.NOT_APPLICABLE('Seeking a NonDurable subscription', partitionedTopicOf(topic.name).full);
    mark = startInView(topic.log, await topic.storage.startOf({ publishTimeMs: action.publishTimeMs }));
  }
  checkProducer(topic, producerOf(action));
  await checkLoss(topic, action);
  return [mark.ledgerId, mark.entryId, subscriptionIdOf(cursorOf(topic, action) ?? { properties: new Map() })];
}

function hasOtherConsumers({ consumers }: ListedSubscription, consumerName: string | undefined): boolean {
  return consumers.length > 1 || consumers.some((one) => one.consumerName !== consumerName);
}

/** Applies a step of a stored operation, unless its subscription has had it, or has been recreated since the check. */
export async function applyStep(
  topic: PersistentTopic,
  action: Action,
  mark: Mark,
  { caller, random }: { caller: Caller; random: Random },
): Promise<void> {
  const cursor = cursorOf(topic, action);
  if (cursor !== undefined && subscriptionIdOf(cursor) !== mark[2]) return;
  const subscription = 'subscription' in action ? topic.subscriptions.find(action.subscription ?? '') : undefined;
  // A consumer has connected since the check.
  if (action.kind === 'unsubscribe' && action.isExpiry && subscription?.consumers.length) return;
  const start = action.kind === 'seek' ? action.starts?.[topic.name.partition ?? -1] : undefined;
  // A forced deletion would refuse the name for a while, because its consumers reconnect.
  const isByOwnConsumer = action.kind === 'unsubscribe' && subscription !== undefined && !hasOtherConsumers(subscription, action.consumerName);
  if (start !== undefined) await subscription?.seekWholeMessage(start);
  else if (isByOwnConsumer) await topic.subscriptions.remove(subscription.name);
  else await applyAction(topic, action, caller, mark);
  if (cursor === undefined || cursorOf(topic, action) !== cursor) return;
  cursor.setProperties(withNewSubscriptionId(cursor.properties, random));
  await cursor.flush();
}

/** Applies a step of a change to a namespace. The subscription keeps its id, so an operation on its topic is not disturbed. */
export async function applyNamespaceStep(topic: PersistentTopic, action: Action, mark: Mark, caller: Caller): Promise<void> {
  const cursor = cursorOf(topic, action);
  if (cursor === undefined) return;
  if (subscriptionIdOf(cursor) !== mark[2]) throw topicErrors.OTHER_INCARNATION(`A subscription of ${topic.name.full}`);
  await applyAction(topic, action, caller, mark);
}

/** The existing cursor that an action changes. */
function cursorOf(topic: PersistentTopic, action: Action): Cursor | undefined {
  const name = action.kind !== 'subscribe' && 'subscription' in action ? action.subscription : undefined;
  return name === undefined ? undefined : (topic.subscriptions.find(name)?.cursor ?? topic.log.cursors.get(name));
}

/** With a `mark`, the action has passed its check on every partition. It is then not refused, except for a replaced producer's termination. */
export async function applyAction(topic: Topic, action: Action, caller: Caller, mark?: Mark): Promise<Position | null> {
  const position = mark && { ledgerId: mark[0], entryId: mark[1] };
  const afterMark = position && { position, isInclusive: false };
  const unlessDone = (error: unknown): void => {
    if (mark === undefined || !(topicErrors.SUBSCRIPTION_EXISTS.is(error) || topicErrors.SUBSCRIPTION_NOT_FOUND.is(error))) throw error;
  };
  switch (action.kind) {
    case 'subscribe': {
      const { subscription, initial, isStartUnnamed, isReplicated, properties } = action;
      const isLate = initial === 'latest' && position !== undefined && comparePositions(position, topic.lastPosition) < 0;
      await topic.createSubscription(subscription, (isLate && afterMark) || initial, caller, { isStartUnnamed }).catch(unlessDone);
      if (isReplicated || properties)
        await applyAction(
          topic,
          { kind: 'annotate', subscription, ...(isReplicated && { isReplicated }), ...(properties && { properties }) },
          caller,
          mark,
        );
      break;
    }
    case 'annotate': {
      const { subscription, isReplicated, properties } = action;
      await topic.storage
        .setNotes(subscription, { ...(isReplicated !== undefined && { isReplicated }), ...(properties && { properties: new Map(properties) }) })
        .catch(unlessDone);
      break;
    }
    case 'unsubscribe':
      await topic.deleteSubscription(action.subscription, action.isForced || mark !== undefined).catch(unlessDone);
      break;
    case 'seek': {
      const to = afterMark ?? { publishTimeMs: action.publishTimeMs };
      await (action.isReplay
        ? topic.storage.replay(action.subscription, to, caller)
        : persistent(topic, 'Reset-cursor').seek(action.subscription, to, caller)
      ).catch(unlessDone);
      break;
    }
    case 'skip':
      await persistent(topic, 'Skip messages')
        .storage.skip(action.subscription, position ? { upTo: position } : 'all', caller)
        .catch(unlessDone);
      break;
    case 'expire':
      await expire(topic, action.subscription === undefined ? topic.subscriptionNames : [action.subscription], action.publishTimeMs, caller);
      break;
    case 'truncate':
      await topic.storage.truncate(caller, position);
      break;
    case 'terminate':
      return terminate(persistent(topic, 'Termination'), action.producer, caller, mark !== undefined);
  }
  return null;
}

/** Publishing stops in the turn of the check. A step that is repeated succeeds again. */
function terminate(topic: PersistentTopic, producer: ExclusiveProducer | undefined, caller: Caller, isStep: boolean): Promise<Position> {
  if (!isStep) checkProducer(topic, producer);
  else if (producer !== undefined && topic.log.terminatedAt === undefined) checkEpoch(topic, producer);
  return topic.terminate(caller);
}

/** Rejects with `TOPIC_NOTHING_TO_EXPIRE` only if that holds for every subscription. */
async function expire(topic: Topic, subscriptions: readonly string[], publishTimeMs: number, caller: Caller): Promise<void> {
  const idle: unknown[] = [];
  for (const subscription of subscriptions) {
    await persistent(topic, 'Expire messages')
      .storage.expire(subscription, { publishTimeMs }, caller)
      .catch((error: unknown) => {
        if (!topicErrors.NOTHING_TO_EXPIRE.is(error)) throw error;
        idle.push(error);
      });
  }
  if (idle.length > 0 && idle.length === subscriptions.length) throw idle[0];
}
