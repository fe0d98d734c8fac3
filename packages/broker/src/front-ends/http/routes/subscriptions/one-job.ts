import { type AnyMessageId, anyMessageIdText, messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { topicErrors } from '../../../../common/contract/errors.ts';
import type { CancelledJob } from '../../../../common/contract/jobs.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { findPartitioned } from '../../../shared/scalable-for-client.ts';
import { jsonAnswer } from '../../answer.ts';
import { cancelledJob } from '../../answer-schemas.ts';
import { type Call, topicPath } from '../../call.ts';
import { type Routes, tells } from '../../route.ts';
import { askPartitions, type RouteContext } from '../base/route-context.ts';
import { partsOf } from './jobs.ts';

/** One job, by the id that `send` has returned. */
export function addOneJobRoutes(routes: Routes, context: RouteContext): void {
  const cancels = tells('Cancels a job, and says whether it was waiting, running or finished', cancelledJob, {
    isClientUse: true,
    isDestructive: true,
  });
  routes.at(`${topicPath}/subscription/:subscription/jobs/:id`, 'consumer').post('/cancel', cancels, async (call) => {
    const state = await cancel(context, call);
    return { ...jsonAnswer({ state }), audited: { state } };
  });
}

async function cancel(context: RouteContext, call: Call): Promise<CancelledJob> {
  const id = parseAnyMessageId(call.parameter('id'));
  if (id === undefined || id.isGap)
    throw new Refused(400, `The job must be ${messageIdForms}. A cursor, or the id -1:-1 of a duplicate whose original is unknown, names no job`);
  const parts = await partsOf(context, call);
  // Ledger ids are unique, so every partition can be asked for an id that does not name its own.
  const named = parts.filter(({ name }) => name.partition === id.partition);
  const request = { subscription: call.subscription(), position: { ledgerId: id.ledgerId, entryId: id.entryId }, batchIndex: id.batchIndex };
  const states = (await askPartitions(context, call, 'cancelJob', request, named.length > 0 ? named : parts)).map(({ result }) => result);
  const state = states.find((one) => one === 'waiting' || one === 'running');
  if (state !== undefined) return state;
  if (states.includes('finished') || (await isOfPrunedSegment(context, call, id))) return 'finished';
  throw topicErrors.FOREIGN_MESSAGE_ID(anyMessageIdText(id), call.topic().full);
}

/** Only a segment without messages is pruned. The id of a REST publish has its segment in place of a batch index. */
async function isOfPrunedSegment({ broker }: RouteContext, call: Call, { batchIndex, partition = batchIndex }: AnyMessageId): Promise<boolean> {
  const layout = call.topic().partition === undefined ? (await findPartitioned(broker, call.topic()))?.layout : undefined;
  const present = [...(layout?.segments ?? []), ...(layout?.pending?.children ?? [])];
  return partition >= 0 && partition < (layout?.nextSegmentId ?? 0) && !present.some(({ segmentId }) => segmentId === partition);
}
