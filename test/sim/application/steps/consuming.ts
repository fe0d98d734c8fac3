import type { StepKind } from '../program.js';
import { bigBacklog } from './consuming/backlogs.js';
import { cancelKinds } from './consuming/cancel.js';
import { binaryConsumer, consume, workQueue } from './consuming/consume.js';
import { controlKinds } from './consuming/controls.js';
import { fairQueues } from './consuming/fair-queues.js';
import { lateAnswers } from './consuming/late-answers.js';
import { operatorKinds } from './consuming/operator.js';
import { streamAnswer } from './consuming/recipes/stream-answer.js';
import { transform } from './consuming/recipes/transform.js';
import { consumerRules } from './consuming/rules.js';
import { seekGaps } from './consuming/seek-gaps.js';
import { sendJobs } from './consuming/send-jobs.js';
import { typeChange } from './consuming/type-changes.js';
import { wrongClockSeek } from './consuming/wrong-clocks.js';

export const consumingKinds: readonly StepKind[] = [
  consume,
  workQueue,
  binaryConsumer,
  sendJobs,
  ...controlKinds,
  ...operatorKinds,
  ...cancelKinds,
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
