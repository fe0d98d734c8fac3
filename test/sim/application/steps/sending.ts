import type { StepKind } from '../program.js';
import { keep } from './sending/archive.js';
import { changeIfMatch } from './sending/conditions.js';
import { profile } from './sending/erasure.js';
import { messageKinds } from './sending/messages.js';
import { pipelineKinds } from './sending/pipelines.js';
import { policyKinds } from './sending/policies.js';
import { producerKinds } from './sending/producers.js';
import { scaleUnderTraffic } from './sending/scaling.js';
import { transact } from './sending/transactions.js';
import { userKinds } from './sending/users.js';
import { measureSend } from './sending/work.js';

export { keys } from './sending/senders.js';

export const sendingKinds: readonly StepKind[] = [
  ...messageKinds,
  ...producerKinds,
  transact,
  ...userKinds,
  ...pipelineKinds,
  scaleUnderTraffic,
  keep,
  profile,
  changeIfMatch,
  measureSend,
  ...policyKinds,
];
