import { printable } from '@daybook/runtime/text';

interface Reason {
  readonly text: string;
  readonly wayOut?: string;
}

interface Reasons {
  readonly reasons?: readonly Reason[];
}

interface Replicator extends Reasons {
  readonly backlog: number;
  readonly oldestAgeMs?: number;
}

interface Explanation extends Reasons {
  readonly publishing?: readonly Reason[];
  readonly subscriptions?: Readonly<Record<string, Reasons>>;
  readonly replication?: Readonly<Record<string, Replicator>>;
  readonly ledger?: Reasons;
  /** Of a partitioned topic, by name. */
  readonly partitions?: Readonly<Record<string, Explanation>>;
}

/** What the broker says of a topic, a subscription or a ledger, for people. */
export function explanationText(answer: unknown): string {
  const { reasons, publishing, subscriptions = {}, replication = {}, ledger, partitions = {} } = answer as Explanation;
  const parts = [linesOf('', reasons), linesOf('publishing: ', publishing)];
  for (const [name, one] of Object.entries(subscriptions)) parts.push(linesOf(`subscription ${name}: `, one.reasons));
  for (const [name, one] of Object.entries(replication)) parts.push(linesOf(`replication to ${name}${lagOf(one)}: `, one.reasons));
  parts.push(linesOf('storage: ', ledger?.reasons));
  for (const [name, one] of Object.entries(partitions)) parts.push([`${printable(name)}:`, explanationText(one)]);
  return parts.flat().join('\n');
}

function lagOf({ backlog, oldestAgeMs }: Replicator): string {
  if (backlog === 0) return '';
  return ` (backlog ${backlog}${oldestAgeMs === undefined ? '' : `, ${Math.floor(oldestAgeMs / 1000)} s behind`})`;
}

function linesOf(what: string, reasons: readonly Reason[] = []): string[] {
  return reasons.flatMap(({ text, wayOut }) => [`${what}${text}`, ...(wayOut === undefined ? [] : [`  -> ${wayOut}`])]).map(printable);
}
