import { ledgerErrors } from '@daybook/ledger';
import { type LedgerId, ledgerId } from '@daybook/proto';
import { passes } from '../../../cluster/auth/passes.js';
import type { Reason, TopicExplanation } from '../../../common/contract/explanation.js';
import type { Topic } from '../../../common/contract/topic.js';
import { causeForTenants } from '../../../features/replication/replicator-status.js';
import { Refused, statusOf } from '../../shared/error-mapping.js';
import { explainLedger } from '../../shared/explain-ledger.js';
import { type Answer, jsonAnswer } from '../answer.js';
import { subscriptionReasons } from '../answer-schemas.js';
import type { Call } from '../call.js';
import { object, type Routes, tells } from '../route.js';
import { onTopic, type RouteContext } from './route-context.js';

/** After this time, a backlog of batches is estimated. */
const countingMaxMs = 500;
const topicPath = '/admin/v2/persistent/:tenant/:namespace/:topic';

/** Why nothing moves: computed when somebody asks, for a subscription, a topic or a ledger. */
export function addExplainRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const ofLedger = async (id: LedgerId) => explainLedger(id, await broker.ledgerMetadata(id), broker.bookies);
  routes
    .add(
      'GET',
      `${topicPath}/subscription/:subscription/explain`,
      'consumer',
      tells('Explains why a subscription receives no messages', subscriptionReasons),
      (call) => {
        const subscription = call.subscription();
        return explained(context, call, async (topic) => {
          const { backlog, reasons } = topic.explainSubscription(subscription);
          const quotas = reasons.some(({ code }) => code === 'no-consumers') ? await broker.quotas.explain(topic.name.tenant) : [];
          return { subscription, backlog, reasons: [...reasons, ...quotas.filter(({ quota }) => quota === 'maxConnections')] };
        });
      },
    )
    .add(
      'GET',
      `${topicPath}/explain`,
      'topic user',
      tells('Explains why publishing, delivery or replication on a topic is stalled', object('publishing, subscriptions, replication')),
      (call) =>
        explained(context, call, async (topic) => {
          const current = topic.internalStats().log.ledgers.at(-1)?.ledgerId;
          const { publishing, subscriptions, replication } = topic.explain();
          const isInFull = replication === undefined || (await passes(broker.gate, 'superuser', call.identity ?? { role: undefined }, {}));
          return {
            publishing: withQuotas(topic, publishing, await broker.quotas.explain(topic.name.tenant)),
            subscriptions,
            replication: isInFull ? replication : forTenants(replication),
            ledger: current === undefined ? undefined : { ledgerId: current, reasons: await ofLedger(current) },
          };
        }),
    )
    .add(
      'GET',
      '/admin/v2/ledgers/:ledger/explain',
      'superuser',
      tells('Explains whether a ledger is readable and writable', object('reasons')),
      async (call) => {
        const text = call.parameter('ledger');
        if (!/^\d{1,15}$/.test(text)) throw new Refused(404, `${text.slice(0, 60)} is not a ledger id: expected a number`);
        const id = ledgerId(Number(text));
        try {
          return jsonAnswer({ ledgerId: id, reasons: await ofLedger(id) });
        } catch (error) {
          if (ledgerErrors.NOT_FOUND.is(error)) throw new Refused(404, `Ledger ${id} not found: it was deleted, or never created`);
          throw error;
        }
      },
    );
}

/** Adds the quotas that the tenant has reached. At `maxStoredBytes`, a persistent topic no longer accepts messages. */
function withQuotas({ name }: Topic, reasons: readonly Reason[], reached: readonly Reason[]): Reason[] {
  const relevant = reached.filter(({ quota }) => name.domain === 'persistent' || quota === 'maxConnections' || quota === 'maxSubscriptions');
  const isRefusing = relevant.some(({ quota }) => quota === 'maxStoredBytes');
  return [...reasons.filter(({ code }) => !isRefusing || (code !== 'taking' && code !== 'no-producers')), ...relevant];
}

type Found = (topic: Topic) => object | Promise<object>;

/** The broker that serves the topic answers. When it does not, that is the reason. */
async function explained(context: RouteContext, call: Call, find: Found): Promise<Answer> {
  const { broker } = context;
  const name = call.topic();
  try {
    return await onTopic(context, call, name, async (topic) => {
      await topic.lookAtAges(countingMaxMs, { ofAll: false });
      return jsonAnswer({ topic: topic.name.full, broker: broker.brokerId, ...(await find(topic)) });
    });
  } catch (error) {
    const status = statusOf(error) ?? 500;
    if (status !== 503 && status !== 504) throw error;
    const { brokerId, isSelf } = await broker.owner(name);
    const reason: Reason = {
      code: isSelf ? 'unavailable' : 'owner-elsewhere',
      text: isSelf
        ? `this broker cannot serve the topic: ${(error as Error).message}`
        : `broker ${brokerId} owns the topic: ${(error as Error).message}`,
      wayOut: 'wait for the topic to fail over automatically; then check that broker and its log',
      broker: brokerId,
    };
    return jsonAnswer({ topic: name.full, broker: brokerId, reasons: [reason] });
  }
}

function forTenants(replication: NonNullable<TopicExplanation['replication']>): TopicExplanation['replication'] {
  return Object.fromEntries(
    Object.entries(replication).map(([cluster, one]) => [cluster, { ...one, reasons: one.reasons.map((cause) => causeForTenants(cause, cluster)) }]),
  );
}
