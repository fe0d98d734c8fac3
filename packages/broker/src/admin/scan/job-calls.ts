import type { JobCalls } from '../../common/contract/jobs.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { listDeadJobs, openMessages } from './dead-job-list.ts';
import { inReadSlot, type ReadParts } from './history-calls.ts';
import { jobLetter } from './job-letters.ts';
import { JobLister } from './job-list.ts';
import { PartitionJob } from './partition-job.ts';

/** Lists, shows and changes jobs at a topic's owner. */
export function jobCalls(parts: ReadParts, topic: PersistentTopic, caller: Caller): JobCalls {
  return {
    jobs: (request) => inReadSlot(parts, topic.name, caller, (work) => new JobLister(topic, work, request).run()),
    deadJobs: (request) => inReadSlot(parts, topic.name, caller, (work) => listDeadJobs(topic, work, request)),
    openMessages: async ({ subscription, ids }) => openMessages(topic, subscription, ids),
    job: (request) => new PartitionJob(parts, topic, caller, request.subscription).serve(request),
    forbidJob: ({ subscription, id, isDead }) => new PartitionJob(parts, topic, caller, subscription).forbid(id, isDead),
    cancelJob: (request) => new PartitionJob(parts, topic, caller, request.subscription).acknowledge(request),
    jobLetter: (request) => jobLetter(parts, topic, caller, request),
  };
}
