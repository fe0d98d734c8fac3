import type { StepKind } from '../program.js';
import { messageKinds } from './sending/messages.js';
import { policyKinds } from './sending/policies.js';
import { producerKinds } from './sending/producers.js';
import { transact } from './sending/transactions.js';

export { keys } from './sending/senders.js';

export const sendingKinds: readonly StepKind[] = [...messageKinds, ...producerKinds, transact, ...policyKinds];
