import { type AnyMessageId, anyMessageIdText, messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { parseOffsetTime } from '../../../../common/codecs/iso-time.ts';
import type { TopicRef } from '../../../../common/contract/calls.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import { type CancelledJob, type JobList, type JobState, jobStates, type ListedJob } from '../../../../common/contract/jobs.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { findPartitioned } from '../../../shared/scalable-for-client.ts';
import { jsonAnswer } from '../../answer.ts';
import { cancelledJob, jobList } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { query, type Routes, tells, text } from '../../route.ts';
import { askPartitions, type RouteContext, targetsOf } from '../base/route-context.ts';

const pageSize = { usual: 100, max: 1000 };

/** A subscription's unacknowledged messages as jobs. */
export function addJobRoutes(routes: Routes, context: RouteContext): void {
  const lists = tells("Counts a subscription's jobs by state, and lists the first ones", jobList, {
    querystring: query({ state: text, count: text }),
  });
  const cancels = tells('Cancels a job, and says whether it was waiting, running or finished', cancelledJob, {
    isClientUse: true,
    isDestructive: true,
  });
  routes
    .at(`${topicPath}/subscription/:subscription/jobs`, 'consumer')
    .get('', lists, (call) => list(context, call))
    .post('/:id/cancel', cancels, async (call) => {
      const state = await cancel(context, call);
      return { ...jsonAnswer({ state }), audited: { state } };
    });
}

function partsOf(context: RouteContext, call: Call): Promise<TopicRef[]> {
  if (call.domain !== 'persistent') throw topicErrors.NOT_PERSISTENT('Managing jobs');
  return targetsOf(context, call);
}

async function list(context: RouteContext, call: Call): Promise<JobList> {
  const state = call.query.state as JobState | undefined;
  const count = call.wholeNumber('count', pageSize.max) ?? pageSize.usual;
  if (state !== undefined && !jobStates.includes(state)) throw new Refused(400, `state must be one of ${jobStates.join(', ')}`);
  const parts = await partsOf(context, call);
  const request = { subscription: call.subscription(), state, count, partitions: parts.length };
  const all = (await askPartitions(context, call, 'jobs', request, parts)).map(({ result }) => result);
  const sum = (one: JobState): number => all.reduce((total, { counts }) => total + counts[one], 0);
  const jobs = all.flatMap((part) => part.jobs).map((job) => ({ job, publishTimeMs: parseOffsetTime(job.publishTime) ?? 0 }));
  const rankOf = (job: ListedJob): number => jobStates.indexOf(job.state);
  jobs.sort((a, b) => rankOf(a.job) - rankOf(b.job) || a.publishTimeMs - b.publishTimeMs);
  return {
    counts: Object.fromEntries(jobStates.map((one) => [one, sum(one)])) as JobList['counts'],
    lowerBounds: jobStates.filter((one) => all.some(({ lowerBounds }) => lowerBounds.includes(one))),
    jobs: jobs.slice(0, count).map(({ job }) => job),
  };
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
