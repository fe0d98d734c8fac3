import { ledgerErrors } from '@daybook/ledger';
import { ledgerId } from '@daybook/proto';
import { messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { explainLedger } from '../../../../admin/diagnosis/explain-ledger.ts';
import { explainMessage, isStored } from '../../../../admin/diagnosis/explain-message.ts';
import { passes } from '../../../../cluster/auth/passes.ts';
import { ageLimits } from '../../../../cluster/policies/ageing.ts';
import { effectivePolicies } from '../../../../cluster/policies/policy-table.ts';
import type { Reason } from '../../../../common/contract/explanation.ts';
import { holdIn, holdReasons } from '../../../../common/rules/deletion-hold.ts';
import { persistent } from '../../../../topics/topic/topic.ts';
import { Refused, statusOf } from '../../../shared/error-mapping.ts';
import { subscriptionReasons } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { atOwner, object, type Routes, tells } from '../../route.ts';
import { askPartitions, mergedAnswer, type PartitionResult, type RouteContext, requireNamespace, singleTopic } from '../base/route-context.ts';

/** Why nothing moves: computed when somebody asks, for a subscription, a topic or a ledger. */
export function addExplainRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  routes
    .at(topicPath, 'consumer')
    .get('/subscription/:subscription/explain', tells('Explains why a subscription receives no messages', subscriptionReasons), (call) =>
      explained(context, call, askPartitions(context, call, 'explainSubscription', { subscription: call.subscription() })),
    )
    .get('/message/:message/explain', tells('Explains why a message is still kept', object('reasons'), atOwner), (call) =>
      explainKept(context, call),
    );
  routes
    .add(
      'GET',
      `${topicPath}/explain`,
      'topic user',
      tells('Explains why publishing, delivery or replication on a topic is stalled', object('publishing, subscriptions, replication')),
      async (call) => {
        const isSuperuser = await passes(broker.gate, 'superuser', call.identity, {});
        return explained(context, call, askPartitions(context, call, 'explain', { isSuperuser }));
      },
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
          return { ledgerId: id, reasons: explainLedger(id, await broker.ledgerMetadata(id), broker.bookies) };
        } catch (error) {
          if (ledgerErrors.NOT_FOUND.is(error)) throw new Refused(404, `Ledger ${id} not found: it was deleted, or never created`);
          throw error;
        }
      },
    );
}

async function explainKept(context: RouteContext, call: Call): Promise<object> {
  const { broker } = context;
  const id = parseAnyMessageId(call.parameter('message'));
  if (id === undefined) throw new Refused(400, `The message must be ${messageIdForms}`);
  if (call.domain !== 'persistent') throw new Refused(405, 'A non-persistent topic stores no messages');
  const { name, storage, policies, subscriptions } = persistent(await singleTopic(context, call), 'Explaining a message');
  const namespace = await requireNamespace(broker, name.namespaceName);
  const position = { ledgerId: id.ledgerId, entryId: id.entryId };
  if (!isStored(storage.log, position)) throw new Refused(404, `${name.full} does not store the message ${id.ledgerId}:${id.entryId}`);
  subscriptions.applyFilters();
  const limits = ageLimits(effectivePolicies({ broker: broker.policies, namespace, topic: policies }));
  const hold = holdIn(broker.policies);
  const held = hold === 'held' || (hold === 'returning' && limits.retention.isDefault) ? [holdReasons[hold]] : [];
  const size = id.batchIndex < 0 ? undefined : (await storage.readUncommitted(position))?.message?.metadata.messagesInBatch;
  const batch = size === undefined ? undefined : { index: id.batchIndex, size };
  return { topic: name.full, reasons: [...held, ...explainMessage(storage.log, position, limits, context.clock.wallMs(), batch)] };
}

/** The broker that serves the topic answers. When it does not, that is the reason. */
async function explained({ broker }: RouteContext, call: Call, asking: Promise<PartitionResult<object>[]>): Promise<unknown> {
  try {
    return mergedAnswer(await asking, (explanation) => explanation);
  } catch (error) {
    const status = statusOf(error) ?? 500;
    if (status !== 503 && status !== 504) throw error;
    const name = call.topic();
    const { brokerId, isSelf } = await broker.owner(name);
    const reason: Reason = {
      code: isSelf ? 'unavailable' : 'owner-elsewhere',
      text: isSelf
        ? `this broker cannot serve the topic: ${(error as Error).message}`
        : `broker ${brokerId} owns the topic: ${(error as Error).message}`,
      wayOut: 'wait for the topic to fail over automatically; then check that broker and its log',
      broker: brokerId,
    };
    return { topic: name.full, broker: brokerId, reasons: [reason] };
  }
}
