import type { TopicName } from '@daybook/proto';
import { entryId, ledgerId } from '@daybook/proto';
import { internalStatsJson } from '../../../../admin/diagnosis/internal-stats.ts';
import type { ParticipantReport, TransactionCallBody, TransactionId } from '../../../../common/contract/transactions.ts';
import { transactionIdParts } from '../../../../common/contract/transactions.ts';
import { positionText } from '../../../../storage/managed-ledger-api.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import type { Handler, JsonSchema, RouteSchema, Routes } from '../../route.ts';
import { atOwner, object, tells } from '../../route.ts';
import { type RouteContext, singleTopic } from '../base/route-context.ts';

export const transactionsRoot = '/admin/v3/transactions';
const wholeNumber: JsonSchema = { type: 'string', pattern: '^\\d{1,15}$', title: 'whole number' };

const messageStates = { reserved: 'PendingAck', acknowledged: 'MarkDelete', free: 'NotInPendingAck' } as const;

/** The part of `/admin/v3/transactions` that is about one topic or subscription. */
export function addTransactionTopicRoutes(routes: Routes, context: RouteContext): void {
  const inspect = (call: Call, body: TransactionCallBody<'inspect'>): Promise<ParticipantReport> =>
    context.broker.transactions.call(call.topic(), 'inspect', body);
  const add = (name: string, rest: string, schema: RouteSchema, handler: Handler): Routes =>
    routes.add('GET', `${transactionsRoot}/${name}/:tenant/:namespace/:topic${rest}`, 'topic admin', schema, handler);
  add(
    'transactionBufferStats',
    '',
    tells('Returns how far open transactions let a topic be read', object('maxReadPosition, ongoingTxnSize')),
    async (call) => {
      const { lastStable, openCount } = await inspect(call, {});
      return { state: 'Ready', maxReadPosition: positionText(lastStable), ongoingTxnSize: openCount };
    },
  );
  add(
    'pendingAckStats',
    '/:subscription',
    tells('Counts the transactions with pending acknowledgements', object('ongoingTxnSize')),
    async (call) => ({ state: 'Ready', ongoingTxnSize: (await inspect(call, { subscription: call.subscription() })).openCount }),
  );
  add(
    'transactionInBufferStats',
    '/:most/:least',
    tells("Returns an open transaction's first message in a topic", object('startPosition')),
    async (call) => inBufferStats(await inspect(call, { id: transactionInPath(call) })),
  );
  add(
    'transactionInPendingAckStats',
    '/:subscription/:most/:least',
    tells("Returns an open transaction's cumulative acknowledgement", object('cumulativeAckPosition')),
    async (call) => inPendingAckStats(await inspect(call, { id: transactionInPath(call), subscription: call.subscription() })),
  );
  add(
    'positionStatsInPendingAck',
    '/:subscription/:ledger/:entry',
    tells('Returns whether a message has a pending acknowledgement', object('state'), {
      params: numbers('ledger', 'entry'),
      querystring: numbers('batchIndex'),
    }),
    async (call) => {
      const { batchIndex } = call.query;
      const position = { ledgerId: ledgerId(Number(call.parameter('ledger'))), entryId: entryId(Number(call.parameter('entry'))) };
      const message = batchIndex === undefined ? position : { ...position, batchIndexes: [Number(batchIndex)] };
      return { state: messageStates[(await inspect(call, { subscription: call.subscription(), message })).messageState ?? 'free'] };
    },
  );
  const summary = "Describes the log that holds a topic's transaction state";
  add('pendingAckInternalStats', '/:subscription', tells(summary, object('pendingAckLogStats'), atOwner), (call) =>
    stateLogStats(context, call, call.topic(), 'pendingAckLogStats'),
  );
  add('transactionBufferInternalStats', '', tells(summary, object('singleSnapshotSystemTopicInternalStats'), atOwner), (call) =>
    stateLogStats(context, call, call.topic(), 'singleSnapshotSystemTopicInternalStats'),
  );
}

export function numbers(...names: readonly string[]): JsonSchema {
  return { type: 'object', properties: Object.fromEntries(names.map((name) => [name, wholeNumber])) };
}

export function transactionInPath(call: Call): TransactionId {
  return transactionIdParts(`${call.parameter('most')}:${call.parameter('least')}`).join(':');
}

export function inBufferStats(report: ParticipantReport | undefined): object {
  return { startPosition: report?.first && positionText(report.first) };
}

export function inPendingAckStats(report: ParticipantReport | undefined): object {
  return { cumulativeAckPosition: report?.cumulativeAck && positionText(report.cumulativeAck) };
}

export async function stateLogStats(context: RouteContext, call: Call, name: TopicName, member: string): Promise<object> {
  const { storage } = await singleTopic(context, call, name);
  const log = await storage.stateLog();
  if (log === undefined) throw new Refused(404, `No transaction has used ${name.full}`);
  return {
    [member]: { managedLedgerName: log.name, managedLedgerInternalStats: internalStatsJson({ log: log.internalStats(), reading: new Map() }) },
  };
}
