import { parseTopicName } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import { requesterOf } from '../../compatibility/rest-calls.js';
import { jsonAnswer, noContent } from '../answer.js';
import { does, object, query, type Routes, tells, text } from '../route.js';
import type { RouteContext } from './route-context.js';

const topicPath = '/admin/v2/persistent/:tenant/:namespace/:topic';
const hide = true;

/** The routes through which brokers call each other below feature level 5. */
export function addOlderBrokerRoutes(routes: Routes, context: RouteContext): void {
  const { cluster, partitionedTopics, quotas, replication } = context.broker;
  const sequenceIds = tells('Returns the last sequence id of each producer', object('by producer name'), { hide });
  const refresh = does("Rereads a partitioned topic's policies on this broker", { hide });
  const usage = tells("Returns this broker's part of a tenant's usage", object('by quota'), { hide });
  const apply = does("Applies a namespace's or topic's stored replication clusters on this broker", { hide, querystring: query({ topic: text }) });
  routes
    .add('GET', `${topicPath}/internal/sequenceIds`, 'topic admin', sequenceIds, async (call) =>
      jsonAnswer(await cluster.at({ name: call.topic() }, requesterOf(context, call)).call('topic', 'lastSequenceIds', {})),
    )
    .add('POST', `${topicPath}/internal/refreshPolicies`, 'tenant admin', refresh, async (call) => {
      await within(context.clock, 2000, partitionedTopics.refreshPolicies(call.topic()));
      return noContent;
    })
    .add('GET', '/admin/v2/tenants/:tenant/internal/usage', 'tenant admin', usage, async (call) => {
      await quotas.get(call.tenant());
      return jsonAnswer(await quotas.brokerUsage(call.tenant()));
    })
    .add('POST', '/admin/v2/namespaces/:tenant/:namespace/internal/applyClusters', 'tenant admin', apply, async (call) => {
      const namespaceName = call.namespaceName();
      const { topic } = call.query;
      await replication.applyLists(namespaceName, topic === undefined ? undefined : parseTopicName(`persistent://${namespaceName}/${topic}`));
      return noContent;
    });
}
