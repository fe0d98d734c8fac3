import type { StepKind } from '../program.ts';
import { bigBacklog } from './consuming/backlogs.ts';
import { cancelKinds } from './consuming/cancel.ts';
import { binaryConsumer, consume, workQueue } from './consuming/consume.ts';
import { controlKinds } from './consuming/controls.ts';
import { fairQueues } from './consuming/fair-queues.ts';
import { jobStateKinds } from './consuming/job-states.ts';
import { lateAnswers } from './consuming/late-answers.ts';
import { operatorKinds } from './consuming/operator.ts';
import { streamAnswer } from './consuming/recipes/stream-answer.ts';
import { transform } from './consuming/recipes/transform.ts';
import { consumerRules } from './consuming/rules.ts';
import { seekGaps } from './consuming/seek-gaps.ts';
import { sendJobs } from './consuming/send-jobs.ts';
import { typeChange } from './consuming/type-changes.ts';
import { wrongClockSeek } from './consuming/wrong-clocks.ts';

export const consumingKinds: readonly StepKind[] = [
  consume,
  workQueue,
  binaryConsumer,
  sendJobs,
  ...controlKinds,
  ...operatorKinds,
  ...cancelKinds,
  ...jobStateKinds,
  streamAnswer,
  transform,
  consumerRules,
  bigBacklog,
  lateAnswers,
  fairQueues,
  wrongClockSeek,
  seekGaps,
  typeChange,
];
