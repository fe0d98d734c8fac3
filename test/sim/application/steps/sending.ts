import type { StepKind } from '../program.ts';
import { keep } from './sending/archive.ts';
import { changeIfMatch } from './sending/conditions.ts';
import { profile } from './sending/erasure.ts';
import { messageKinds } from './sending/messages.ts';
import { pipelineKinds } from './sending/pipelines.ts';
import { policyKinds } from './sending/policies.ts';
import { producerKinds } from './sending/producers.ts';
import { scaleUnderTraffic } from './sending/scaling.ts';
import { transact } from './sending/transactions.ts';
import { userKinds } from './sending/users.ts';
import { measureSend } from './sending/work.ts';

export { keys } from './sending/senders.ts';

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
