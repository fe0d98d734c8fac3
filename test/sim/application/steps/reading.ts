import type { StepKind } from '../program.ts';
import { churn, crowd } from './reading/crowds.ts';
import { history } from './reading/history.ts';
import { openInbox, useInbox } from './reading/inboxes.ts';
import { exceed } from './reading/limits.ts';
import { answer, readMany } from './reading/own-topics.ts';
import { join, usePresence } from './reading/presence.ts';
import { read, resume } from './reading/readers.ts';
import { misuse } from './reading/refusals.ts';
import { revokeTopic } from './reading/removals.ts';
import { listen } from './reading/streams.ts';
import { clearRows, compactRows, putRows } from './reading/table-rows.ts';
import { openTable } from './reading/table-views.ts';
import { userKinds } from './reading/users.ts';
import { countWaiting } from './reading/waiting-work.ts';
import { countWork } from './reading/work.ts';

export const readingKinds: readonly StepKind[] = [
  ...[read, resume, history, listen],
  ...[openInbox, useInbox, join, usePresence],
  ...[openTable, putRows, compactRows, clearRows],
  ...[answer, readMany, countWork, countWaiting, misuse, crowd, churn, exceed, revokeTopic],
  ...userKinds,
];
