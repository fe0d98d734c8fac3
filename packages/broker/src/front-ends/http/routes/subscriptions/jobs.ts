import { parseOffsetTime } from '../../../../common/codecs/iso-time.ts';
import type { TopicRef } from '../../../../common/contract/calls.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import { type JobList, type ListedJob, type OpenJobState, openJobStates } from '../../../../common/contract/jobs.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { jobList } from '../../answer-schemas.ts';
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
  routes.at(`${topicPath}/subscription/:subscription/jobs`, 'consumer').get('', lists, (call) => list(context, call));
}

export function partsOf(context: RouteContext, call: Call): Promise<TopicRef[]> {
  if (call.domain !== 'persistent') throw topicErrors.NOT_PERSISTENT('Managing jobs');
  return targetsOf(context, call);
}

async function list(context: RouteContext, call: Call): Promise<JobList> {
  const state = call.query.state as OpenJobState | undefined;
  const count = call.wholeNumber('count', pageSize.max) ?? pageSize.usual;
  if (state !== undefined && !openJobStates.includes(state)) throw new Refused(400, `state must be one of ${openJobStates.join(', ')}`);
  const parts = await partsOf(context, call);
  const request = { subscription: call.subscription(), state, count, partitions: parts.length };
  const all = (await askPartitions(context, call, 'jobs', request, parts)).map(({ result }) => result);
  const sum = (one: OpenJobState): number => all.reduce((total, { counts }) => total + counts[one], 0);
  const jobs = all.flatMap((part) => part.jobs).map((job) => ({ job, publishTimeMs: parseOffsetTime(job.publishTime) ?? 0 }));
  const rankOf = (job: ListedJob): number => openJobStates.indexOf(job.state as OpenJobState);
  jobs.sort((a, b) => rankOf(a.job) - rankOf(b.job) || a.publishTimeMs - b.publishTimeMs);
  return {
    counts: Object.fromEntries(openJobStates.map((one) => [one, sum(one)])) as JobList['counts'],
    lowerBounds: openJobStates.filter((one) => all.some(({ lowerBounds }) => lowerBounds.includes(one))),
    jobs: jobs.slice(0, count).map(({ job }) => job),
  };
}
