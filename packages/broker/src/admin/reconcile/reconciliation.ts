import { releaseCommand } from '../../common/rules/deletion-hold.ts';

export interface Reconciliation extends Findings {
  readonly isDryRun: boolean;
  /** The evidence of the rollback. */
  readonly why: string;
}

/** What a reconciliation did, or would do. Logs are named as in the metadata: `TENANT/NAMESPACE/persistent/TOPIC`. */
export interface Findings {
  /** Ledgers written after the copy was taken that belong to their logs again. Without a log, they are readable by id. */
  readonly reattached: { ledgerId: number; log: string | undefined; entriesCount: number }[];
  /** Ledgers that the metadata lists and that bookies no longer hold completely. `entriesCount` is unknown for an open one. */
  readonly gone: { ledgerId: number; log: string | undefined; entriesCount: number | undefined; heldCount: number }[];
  /** Ledgers that stay on the bookies without belonging to anything. */
  readonly unattached: { ledgerId: number; log: string | undefined; why: string }[];
  /** Ledgers that could not be verified, and stay as they are. */
  readonly unchecked: { ledgerId: number; log: string | undefined; why: string }[];
  readonly createdTopics: string[];
  /** They start at the earliest message. */
  readonly createdSubscriptions: { log: string; name: string }[];
  /** The tokens, users, issuers and permissions that were revoked since the copy was taken, and are revoked again. */
  readonly revocations: string[];
  /** Partition counts that were raised to cover created topics. Further partitions without messages left no trace. */
  readonly partitionCounts: Map<string, number>;
  /** How many segments each scalable topic has got back. */
  readonly recoveredSegments: Map<string, number>;
  /** Namespaces of created topics that the operator has to create again. */
  readonly missingNamespaces: string[];
}

const unknownShapeNote =
  'A topic that was created as scalable or converted since the copy, by a release before 0.7.0, returns as partitioned: the order of its keys is lost.';

export function noFindings(): Findings {
  const lists = { reattached: [], gone: [], unattached: [], unchecked: [], createdTopics: [], createdSubscriptions: [], missingNamespaces: [] };
  return { ...lists, revocations: [], partitionCounts: new Map(), recoveredSegments: new Map() };
}

/** One line for each finding, and a summary. */
export function describeReconciliation(result: Reconciliation): string[] {
  const counts = `${result.reattached.length} ledgers reattached, ${result.gone.length} gone, ${result.unattached.length} unattached`;
  return [
    `The metadata is older than the bookies: ${result.why}.`,
    ...describeFindings(result),
    'If the brokers use tiered storage, the first one to start returns the ledgers that were moved there since the copy, and logs them.',
    'Other subscriptions that the copy lacks return with their consumers, at the earliest message.',
    `Policies are those of the copy, and later grants are lost. Nothing expires or is trimmed until you have applied later changes again and run \`${releaseCommand}\`.`,
    result.isDryRun ? `Dry run: ${counts}. Nothing was changed; run the command without --dry-run to apply this.` : `Reconciled: ${counts}.`,
  ];
}

export function describeFindings(result: Findings): string[] {
  const { reattached, gone, unattached, unchecked, createdTopics, createdSubscriptions, missingNamespaces } = result;
  const ledger = ({ ledgerId, log }: { ledgerId: number; log: string | undefined }): string =>
    `ledger ${ledgerId}${log === undefined ? '' : ` of ${log}`}`;
  return [
    ...reattached.map((one) => `reattached: ${ledger(one)}, ${one.entriesCount} entries`),
    ...gone.map(
      (one) =>
        `gone: ${ledger(one)}, ${one.entriesCount ?? 'an unknown number of'} entries${one.heldCount > 0 ? ` (${one.heldCount} remain on bookies)` : ''}`,
    ),
    ...unattached.map((one) => `unattached: ${ledger(one)}: ${one.why}`),
    ...unchecked.map((one) => `unchecked: ${ledger(one)}: ${one.why}`),
    ...createdTopics.map((log) => `topic recreated: ${log}`),
    ...createdSubscriptions.map(({ log, name }) => `subscription created at the earliest message: ${name} of ${log}`),
    ...[...result.partitionCounts]
      .sort()
      .map(([topic, count]) => `partitions restored: ${topic} has ${count}; if it had more, run \`daybook admin topics grow\``),
    ...(result.partitionCounts.size > 0 ? [unknownShapeNote] : []),
    ...[...result.recoveredSegments]
      .sort()
      .map(([topic, count]) => `segments restored: ${topic} has ${count} more, which are sealed; new segments take its next messages`),
    ...missingNamespaces.map(
      (name) => `namespace missing: run \`daybook admin namespaces create ${name}\`, after creating its tenant if that is missing too`,
    ),
    ...result.revocations.map((one) => `revoked again: ${one}`),
  ];
}
