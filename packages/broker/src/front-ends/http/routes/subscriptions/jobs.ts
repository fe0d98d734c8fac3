import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { letterTopicParts } from '../../../../admin/operations/letter-topic-parts.ts';
import { passes } from '../../../../cluster/auth/passes.ts';
import type { TopicRef } from '../../../../common/contract/calls.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import { type JobList, type JobsRequest, type ListedJob, type ListedState, listedStates, openJobStates } from '../../../../common/contract/jobs.ts';
import { defaultDeadLetterTopic } from '../../../../common/payloads/letter-format.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { jobList } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { query, type Routes, tells, text } from '../../route.ts';
import { askPartitions, patienceMs, type RouteContext, targetsOf } from '../base/route-context.ts';
import { oneLetterPerDeadJob } from './counted-letters.ts';
import { JobCursor, type PartitionAnswer } from './job-cursor.ts';

const pageSize = { usual: 100, max: 1000 };
const searchLengthMax = 1000;

type Wanted = Pick<JobsRequest, 'subscription' | 'state' | 'count' | 'search'>;

/** A subscription's messages as jobs. */
export function addJobRoutes(routes: Routes, context: RouteContext): void {
  const lists = tells("Counts a subscription's jobs by state, and lists or searches them in pages", jobList, {
    querystring: query({ state: text, count: text, search: text, after: text }),
  });
  routes.at(`${topicPath}/subscription/:subscription/jobs`, 'consumer').get('', lists, (call) => list(context, call));
}

function wantedBy(call: Call): Wanted {
  const state = call.query.state as ListedState | undefined;
  const { search = '' } = call.query;
  if (state !== undefined && !listedStates.includes(state)) throw new Refused(400, `state must be one of ${listedStates.join(', ')}`);
  if (search.length > searchLengthMax) throw new Refused(400, `search must have at most ${searchLengthMax} characters`);
  if (call.domain !== 'persistent') throw topicErrors.NOT_PERSISTENT('Managing jobs');
  return { subscription: call.subscription(), state, search, count: call.wholeNumber('count', pageSize.max) ?? pageSize.usual };
}

async function list(context: RouteContext, call: Call): Promise<JobList> {
  const wanted = wantedBy(call);
  const { state, count, search } = wanted;
  const cursor = new JobCursor(call.query.after);
  const refusal = context.broker.features.refusal('jobPages');
  if (refusal !== undefined && (search || call.query.after || state === 'dead' || state === 'cancelled')) throw refusal;
  const parts = await targetsOf(context, call);
  const requestTo = ({ full }: TopicName): JobsRequest => ({ ...wanted, partitions: parts.length, from: cursor.placesIn(full) });
  const results = await askPartitions(context, call, 'jobs', requestTo, parts);
  const own = results.map(({ partition, result }) => ({ partition: partition.full, result }));
  const pending = refusal === undefined ? await askForLetters(context, call, wanted, own, cursor) : undefined;
  const ids = pending?.flatMap(({ result }) => result.letters ?? []).flatMap(({ origin }) => origin ?? []) ?? [];
  const open = ids.length === 0 ? [] : await askPartitions(context, call, 'openMessages', { subscription: wanted.subscription, ids }, parts);
  const letters = pending && oneLetterPerDeadJob(pending, new Set(open.flatMap(({ result }) => result)));
  const all = [...own, ...(letters ?? [])].map(({ result }) => result);
  const counted = listedStates.filter((one) => (one === 'dead' ? letters !== undefined : one !== 'cancelled' || refusal === undefined));
  const states = state === undefined ? openJobStates : [state];
  const jobs: ListedJob[] = [];
  for (const one of states) jobs.push(...cursor.take(one, one === 'dead' ? [...own, ...(letters ?? [])] : own, count - jobs.length));
  return {
    counts: Object.fromEntries(counted.map((one) => [one, all.reduce((sum, { counts }) => sum + (counts[one] ?? 0), 0)])) as JobList['counts'],
    lowerBounds: listedStates.filter((one) => all.some(({ lowerBounds }) => lowerBounds.includes(one))),
    jobs,
    next: count === 0 || refusal !== undefined ? undefined : cursor.textFor(states),
  };
}

/** Undefined if the caller may not read a dead-letter topic. Only a listing of dead jobs fails because of one. */
async function askForLetters(
  { broker }: RouteContext,
  call: Call,
  wanted: Wanted,
  own: readonly PartitionAnswer[],
  cursor: JobCursor,
): Promise<PartitionAnswer[] | undefined> {
  const isListed = wanted.state === 'dead';
  const names = new Set([...own.flatMap(({ result }) => result.letterTopics ?? []), defaultDeadLetterTopic(call.topic(), wanted.subscription)]);
  const topics = await Promise.all(Array.from(names, (full) => letterTopicParts(broker, full)));
  for (const [first] of topics) {
    const topic = first && partitionedTopicOf(first.name);
    const target = topic && { tenant: topic.tenant, namespaceName: topic.namespaceName, topic };
    if (target !== undefined && isListed) await broker.gate.check('consumer', call.identity, () => target);
    else if (target !== undefined && !(await passes(broker.gate, 'consumer', call.identity, target))) return undefined;
  }
  const parts = [...new Map(topics.flat().map((part) => [part.name.full, part])).values()];
  const request = { ...wanted, queue: call.topic().full, count: isListed ? wanted.count : 0, partitions: parts.length };
  const outcomes = await broker.cluster
    .atEach(parts, call, { patienceMs: isListed ? patienceMs : 0 })
    .call('deadJobs', ({ full }) => ({ ...request, from: cursor.placesIn(full) }));
  return outcomes.flatMap((outcome, at): PartitionAnswer[] => {
    const partition = (parts[at] as TopicRef).name.full;
    if ('result' in outcome) return [{ partition, result: outcome.result }];
    if (topicErrors.NOT_FOUND.is(outcome.error)) return [];
    if (isListed) throw outcome.error;
    return [{ partition, result: { counts: {}, lowerBounds: ['dead'], jobs: [] } }];
  });
}
