import { messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { OneAtATime } from '@daybook/runtime/internal';
import { passes } from '../../../../cluster/auth/passes.ts';
import type { OffloadRequest, OffloadStatus } from '../../../../storage/offload/offload-api.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { offloadStatus } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { namespacePath, topicPath } from '../../call.ts';
import { does, object, query, type Routes, tells } from '../../route.ts';
import { largeAnswer } from '../../sliced-json.ts';
import { askPartitions, type RouteContext, requireNamespace } from '../base/route-context.ts';

const path = `${topicPath}/offload`;
const keepBytes = {
  type: 'string',
  pattern: '^\\d{1,19}$',
  title: 'number of bytes',
  description: 'Keeps the newest ledgers that fit in this size, and closes the current ledger if it does not fit',
};
const noMessage = { ledgerId: -1, entryId: -1, partitionIndex: -1, batchSize: 0, batchIndex: -1 };
const statusByUrgency = ['ERROR', 'RUNNING', 'SUCCESS', 'NOT_RUN'];

export function addOffloadRoutes(routes: Routes, context: RouteContext): void {
  const starts = does('Starts moving the closed ledgers before a message to tiered storage', {
    body: { type: ['object', 'string', 'null'], description: 'MessageId, as an object or as text' },
    querystring: query({ keepBytes }),
  });
  routes
    .add('PUT', path, 'topic admin', starts, async (call) => {
      const request = requestOf(call);
      // A missing driver is reported first.
      if (!Number.isInteger(request.before) && (await askPartitions(context, call, 'offloadStatus', {})).some(({ result }) => result.isEnabled))
        throw new Refused(400, 'messageId needs a whole number as its ledgerId');
      await askPartitions(context, call, 'offload', request);
    })
    .add('GET', path, 'topic user', tells('Returns the offload status and the bytes in each tier', offloadStatus), (call) => statusOf(context, call));
  addScanRoute(routes, context);
}

function addScanRoute(routes: Routes, { broker, clock }: RouteContext): void {
  const schema = tells("Compares a namespace's offloaded ledgers with the objects in tiered storage", object('objects, total, errors, unknown'));
  const scans = new OneAtATime();
  routes.add('GET', `${namespacePath}/scanOffloadedLedgers`, 'tenant admin', schema, async (call) => {
    await requireNamespace(broker, call.namespaceName());
    // An object without a record may have been any tenant's.
    const withUnknown = await passes(broker.gate, 'superuser', call.identity, {});
    const objects = await scans.run(call.tenant(), () => broker.logs.scanOffloaded({ logPrefix: `${call.namespaceName()}/`, withUnknown }));
    const countOf = (wanted: string): number => objects.filter(({ status }) => status === wanted).length;
    const total = objects.length;
    const unknown = countOf('UNKNOWN');
    return largeAnswer({ clock }, call.tenant(), { objects, total, errors: total - unknown - countOf('OK'), unknown });
  });
}

function requestOf(call: Call): OffloadRequest {
  const body = call.json() ?? undefined;
  if (body === undefined) throw new Refused(400, 'messageId is null');
  const id = (typeof body === 'string' ? parseAnyMessageId(body) : body) as { ledgerId?: unknown } | undefined;
  if (id === undefined) throw new Refused(400, `the body must be ${messageIdForms}`);
  const before = ['number', 'bigint', 'string'].includes(typeof id.ledgerId) ? Number(id.ledgerId) : Number.NaN;
  return { before, keepBytes: call.query.keepBytes === undefined ? undefined : Number(call.query.keepBytes) };
}

/** A partitioned topic has the most urgent status and the total bytes of its partitions. */
async function statusOf(context: RouteContext, call: Call): Promise<object> {
  const all = (await askPartitions(context, call, 'offloadStatus', {})).map(({ result }) => result);
  const [worst] = all.sort((a, b) => statusByUrgency.indexOf(a.status) - statusByUrgency.indexOf(b.status));
  const { status, lastError, firstUnoffloadedLedgerId: ledgerId } = worst as OffloadStatus;
  const sum = (field: 'bookieBytes' | 'offloadedBytes' | 'pendingBytes'): number => all.reduce((total, one) => total + one[field], 0);
  return {
    status,
    lastError,
    firstUnoffloadedMessage: status === 'SUCCESS' && all.length === 1 ? { ...noMessage, ledgerId, entryId: 0 } : noMessage,
    bookieBytes: sum('bookieBytes'),
    offloadedBytes: sum('offloadedBytes'),
    pendingBytes: sum('pendingBytes'),
  };
}
