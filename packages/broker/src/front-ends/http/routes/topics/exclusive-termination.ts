import { passes } from '../../../../cluster/auth/passes.ts';
import { isSystemTopic } from '../../../../cluster/policies/names.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { parseTopicEpochs } from '../../../shared/topic-epochs.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { does, query, type Routes, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';

export function addExclusiveTerminationRoute(routes: Routes, context: RouteContext): void {
  routes.add(
    'PUT',
    `${topicPath}/terminate/exclusive`,
    'producer',
    does('Terminates a topic of any shape for its exclusive producer, unless another has replaced it', { querystring: query({ topicEpochs: text }) }),
    (call) => terminate(call, context),
  );
}

async function terminate(call: Call, { broker }: RouteContext): Promise<void> {
  const topic = call.topic();
  if (topic.domain === 'non-persistent') throw new Refused(406, 'Need to provide a persistent topic name');
  if (isSystemTopic(topic) || topic.partition !== undefined) throw new Refused(405, 'A producer cannot terminate a system topic or one partition');
  const epoch = parseTopicEpochs(call.query.topicEpochs ?? '')?.(0) ?? -1;
  if (epoch < 0) throw new Refused(400, 'topicEpochs must be the last value that the broker sent to the exclusive producer');
  const { identity } = call;
  const isAdmin = await passes(broker.gate, 'topic admin', identity, { tenant: topic.tenant, namespaceName: topic.namespaceName, topic });
  await broker.admin.apply(topic, { kind: 'terminate', producer: { epoch, role: isAdmin ? undefined : (identity.role ?? '') } }, call);
}
