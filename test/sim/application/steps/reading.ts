import type { StepKind } from '../program.js';
import { history } from './reading/history.js';
import { read, resume } from './reading/readers.js';
import { userKinds } from './reading/users.js';

export const readingKinds: readonly StepKind[] = [read, resume, history, ...userKinds];
