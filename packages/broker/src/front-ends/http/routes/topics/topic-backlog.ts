import { managedLedgerName } from '@daybook/proto';
import { topicPath } from '../../call.ts';
import { atOwner, object, type Routes, tells } from '../../route.ts';
import { type RouteContext, singleTopic } from '../base/route-context.ts';

/** Pulsar's estimate for a topic that is not loaded. Daybook loads the topic, so the numbers are exact. */
export function addTopicBacklogRoute(routes: Routes, context: RouteContext): void {
  const schema = tells("Returns the backlog of each of a topic's subscriptions", object('PersistentOfflineTopicStats'), atOwner);
  routes.add('GET', `${topicPath}/backlog`, 'topic user', schema, async (call) => {
    const topic = await singleTopic(context, call);
    const { log } = topic.internalStats();
    const { subscriptions } = topic.stats();
    const cursors = [...log.cursors]
      .filter(([name]) => Object.hasOwn(subscriptions, name))
      .map(([name, { cursorLedgerId = -1 }]) => [name, { cursorBacklog: subscriptions[name]?.msgBacklog ?? 0, cursorLedgerId }] as const);
    return {
      topicName: managedLedgerName(topic.name),
      brokerName: context.broker.brokerId,
      storageSize: log.totalBytes,
      totalMessages: log.numberOfEntries,
      messageBacklog: cursors.reduce((sum, [, { cursorBacklog }]) => sum + cursorBacklog, 0),
      dataLedgerDetails: log.ledgers.map(({ ledgerId, entries, bytes }) => ({ ledgerId, entries, size: bytes })),
      cursorDetails: Object.fromEntries(cursors),
      statGeneratedAt: context.clock.wallMs(),
    };
  });
}
