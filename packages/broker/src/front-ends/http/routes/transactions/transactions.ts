import type { TopicName } from '@daybook/proto';
import { parseTopicName, partitionOf } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../../../admin/broker-api.ts';
import type { CoordinatorReport, TransactionId, TransactionReport, Transactions } from '../../../../common/contract/transactions.ts';
import { coordinatorOf, coordinatorsTopic, transactionErrors, transactionIdParts } from '../../../../common/contract/transactions.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import type { JsonSchema, Routes } from '../../route.ts';
import { does, listOf, object, tells } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { answerWaitMs } from '../base/route-context.ts';
import { inBufferStats, inPendingAckStats, numbers, stateLogStats, transactionInPath, transactionsRoot } from './transaction-topics.ts';

const listedMax = 1000;
const querystring: JsonSchema = numbers('coordinatorId');

/** `/admin/v3/transactions`: coordinators and their transactions, as `pulsar-admin transactions` expects them. */
export function addTransactionRoutes(routes: Routes, context: RouteContext): void {
  const { broker, clock } = context;
  const { transactions } = broker;
  routes
    .at(transactionsRoot, 'superuser')
    .get('/coordinators', tells('Lists the transaction coordinators', listOf(object('id, brokerServiceUrl'))), (call) =>
      eachCoordinator(broker, call, async (topic) => {
        const addresses = await broker.brokers.binaryAddressesOf((await broker.owner(topic)).brokerId);
        return { id: topic.partition, brokerServiceUrl: addresses?.own.brokerServiceUrl };
      }),
    )
    .get(
      '/coordinatorStats',
      tells('Returns the statistics of one coordinator, or of all by id', object('state, leastSigBits, lowWaterMark, ongoingTxnSize'), {
        querystring,
      }),
      async (call) => {
        const all = await eachCoordinator(broker, call, async (topic) =>
          coordinatorStats(await transactions.call(topic, 'describe', { countMax: 1 })),
        );
        return call.query.coordinatorId === undefined ? { ...all } : all[0];
      },
    )
    .get(
      '/slowTransactions/:timeout',
      tells(
        'Lists transactions that are at least so many milliseconds old; the oldest 1,000 of each coordinator',
        object('metadata by transaction id'),
        { querystring, params: numbers('timeout') },
      ),
      async (call) => {
        const reports = await eachCoordinator(broker, call, (topic) => transactions.call(topic, 'describe', { countMax: listedMax }));
        const slow = reports
          .flatMap((report) => report.transactions)
          .filter(({ openedMs }) => clock.wallMs() - openedMs >= Number(call.parameter('timeout')));
        return Object.fromEntries(await Promise.all(slow.map(async (one) => [pulsarText(one.id), await metadataOf(transactions, one)])));
      },
    )
    .get(
      '/transactionMetadata/:most/:least',
      tells('Describes an unfinished transaction', object('status, owner, topics and subscriptions')),
      async (call) => {
        const id = transactionInPath(call);
        const [found] = (await transactions.call(coordinatorOf(id), 'describe', { id, countMax: 1 })).transactions;
        if (found === undefined) throw transactionErrors.NOT_FOUND(id);
        return metadataOf(transactions, found);
      },
    );
  addOperations(routes, context);
}

function addOperations(routes: Routes, context: RouteContext): void {
  const { transactions, partitionedTopics } = context.broker;
  const lists = tells('Lists the oldest 1,000 unfinished transactions, without loading their topics', object('atMs, total, transactions, silent'));
  routes
    .at(transactionsRoot, 'superuser')
    .get('/unfinished', lists, () => unfinished(context))
    .post('/abortTransaction/:most/:least', does('Aborts an open transaction'), async (call) => {
      const id = transactionInPath(call);
      await transactions.call(coordinatorOf(id), 'end', { id, role: call.caller.role, outcome: 'aborted', isByOperator: true });
    })
    .post(
      '/transactionCoordinator/replicas',
      does('Raises the number of transaction coordinators', {
        body: { type: 'integer', description: 'the body must be the number of coordinators' },
      }),
      async (call) => {
        await transactions.coordinatorsCount();
        await partitionedTopics.grow(coordinatorsTopic, Number(call.json() ?? 0), call.caller);
      },
    )
    .get(
      '/coordinatorInternalStats/:coordinator',
      tells("Describes a coordinator's log", object('transactionLogStats'), { ownerOf: coordinatorIn }),
      async (call) => {
        await transactions.coordinatorsCount();
        return stateLogStats(context, call, coordinatorIn(call), 'transactionLogStats');
      },
    );
}

function coordinatorIn(call: Call): TopicName {
  return coordinatorOf(`${call.parameter('coordinator')}:0`);
}

/** Creates no coordinator. `silent` has the ids of those that do not respond. */
export async function unfinished({
  broker,
  clock,
}: RouteContext): Promise<{ atMs: number; total: number; transactions: TransactionReport[]; silent: number[] }> {
  const coordinatorsCount = (await broker.partitionedTopics.find(coordinatorsTopic))?.partitions ?? 0;
  const describe = (index: number): Promise<CoordinatorReport | undefined> =>
    within(clock, answerWaitMs, broker.transactions.call(partitionOf(coordinatorsTopic, index), 'describe', { countMax: listedMax })).catch(
      () => undefined,
    );
  const reports = await Promise.all(Array.from({ length: coordinatorsCount }, (_, index) => describe(index)));
  const oldest = reports.flatMap((report) => report?.transactions ?? []).sort((a, b) => a.openedMs - b.openedMs);
  return {
    atMs: clock.wallMs(),
    total: reports.reduce((sum, report) => sum + (report?.unfinishedCount ?? 0), 0),
    transactions: oldest.slice(0, listedMax),
    silent: reports.flatMap((report, index) => (report === undefined ? [index] : [])),
  };
}

/** All coordinators, or the one that the query names. */
async function eachCoordinator<T>(
  { transactions }: BrokerApi,
  { query: { coordinatorId } }: Call,
  ask: (topic: TopicName) => Promise<T>,
): Promise<T[]> {
  const count = await transactions.coordinatorsCount();
  if (Number(coordinatorId) >= count) throw new Refused(404, `There is no transaction coordinator ${coordinatorId}`);
  const indexes = coordinatorId === undefined ? [...Array(count).keys()] : [Number(coordinatorId)];
  return Promise.all(indexes.map((index) => ask(partitionOf(coordinatorsTopic, index))));
}

function coordinatorStats({ nextNumber, unfinishedCount, transactions: [oldest] }: CoordinatorReport): object {
  const lowWaterMark = (oldest === undefined ? nextNumber : transactionIdParts(oldest.id)[1]) - 1;
  return { state: 'Ready', leastSigBits: nextNumber - 1, lowWaterMark, ongoingTxnSize: unfinishedCount };
}

function pulsarText(id: TransactionId): string {
  return `(${transactionIdParts(id)})`;
}

async function metadataOf(transactions: Transactions, { id, role, openedMs, timeoutMs, outcome, participants }: TransactionReport): Promise<object> {
  const producedPartitions: Record<string, object> = {};
  const ackedPartitions: Record<string, object> = {};
  await Promise.all(
    participants.map(async ({ topic, subscription }) => {
      // A topic that is deleted or unavailable is still listed.
      const report = await transactions.call(parseTopicName(topic), 'inspect', { id, subscription }).catch(() => undefined);
      if (subscription === undefined) producedPartitions[topic] = inBufferStats(report);
      else ackedPartitions[topic] = { ...ackedPartitions[topic], [subscription]: inPendingAckStats(report) };
    }),
  );
  const status = { open: 'OPEN', committed: 'COMMITTING', aborted: 'ABORTING' }[outcome ?? 'open'];
  // In Pulsar too, timeoutAt is a duration.
  return { txnId: pulsarText(id), status, openTimestamp: openedMs, timeoutAt: timeoutMs, owner: role, producedPartitions, ackedPartitions };
}
