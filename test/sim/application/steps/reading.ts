import type { StepKind } from '../program.js';
import { churn, crowd } from './reading/crowds.js';
import { history } from './reading/history.js';
import { openInbox, useInbox } from './reading/inboxes.js';
import { exceed } from './reading/limits.js';
import { answer, readMany } from './reading/own-topics.js';
import { join, usePresence } from './reading/presence.js';
import { read, resume } from './reading/readers.js';
import { misuse } from './reading/refusals.js';
import { revokeTopic } from './reading/removals.js';
import { listen } from './reading/streams.js';
import { clearRows, compactRows, putRows } from './reading/table-rows.js';
import { openTable } from './reading/table-views.js';
import { userKinds } from './reading/users.js';
import { countWaiting } from './reading/waiting-work.js';
import { countWork } from './reading/work.js';

export const readingKinds: readonly StepKind[] = [
  ...[read, resume, history, listen],
  ...[openInbox, useInbox, join, usePresence],
  ...[openTable, putRows, compactRows, clearRows],
  ...[answer, readMany, countWork, countWaiting, misuse, crowd, churn, exceed, revokeTopic],
  ...userKinds,
];
