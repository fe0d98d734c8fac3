import type { StepKind } from '../program.js';
import { consume, workQueue } from './consuming/consume.js';
import { controlKinds } from './consuming/controls.js';
import { operatorKinds } from './consuming/operator.js';
import { sendJobs } from './consuming/send-jobs.js';

export const consumingKinds: readonly StepKind[] = [consume, workQueue, sendJobs, ...controlKinds, ...operatorKinds];
