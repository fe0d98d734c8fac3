import { clusterErrors } from '@daybook/metadata';
import { skewText } from '../../cluster/ownership/clock-skew.ts';
import type { StorageState } from '../../common/contract/broker.ts';
import type { Action, ClusterFacts, Problem, ProblemKind, ProblemReport, Severity } from '../../common/contract/diagnosis.ts';
import { deletionHoldPath, holdReasons, holdStateOf, releaseCommand } from '../../common/rules/deletion-hold.ts';
import { commandLine, counted, type Finding, problemOf } from './findings.ts';
import { thresholds } from './thresholds.ts';

/* Problems of the cluster's members, which only superusers see. Their remedies lie outside the REST API. */

interface Words extends Pick<Problem, 'summary' | 'cause'> {
  readonly subject?: Problem['subject'];
  readonly remedy: string;
  readonly command?: string | undefined;
  readonly actions?: readonly Action[];
}

export function finding(
  kind: ProblemKind,
  severity: Severity,
  forMs: number | null,
  { subject = {}, summary, cause, remedy: text, command, actions = [] }: Words,
): Finding {
  return { kind, severity, forMs, describe: () => ({ subject, summary, cause, remedy: { text, ...(command && { command }), actions } }) };
}

export function unavailableBroker(broker: string | undefined, cause: string): Finding {
  return finding('broker-unavailable', 'critical', null, {
    subject: broker === undefined ? {} : { broker },
    summary: `${broker === undefined ? 'The broker' : `Broker ${broker}`} is not serving`,
    cause,
    remedy: 'check its log and its network; other brokers take over its topics when it stops',
  });
}

export function unavailableMetadata(): Finding {
  return finding('metadata-unavailable', 'critical', null, {
    summary: 'The metadata store is not responding',
    cause: 'the answering broker cannot read it, so topics cannot be loaded, created or moved',
    remedy: 'check ZooKeeper and the network to it; brokers and bookies reconnect automatically',
  });
}

/** The report of a broker that cannot serve, and so knows only why. */
export function waitingReport(reason: string, { isRollback, atMs }: { isRollback: boolean; atMs: number }): ProblemReport {
  const problems = [problemOf(isRollback ? rolledBackMetadata(reason) : unavailableBroker(undefined, reason), atMs)];
  return { atMs, scope: 'cluster', problems, omittedCount: 0, incomplete: ['everything else: the answering broker is not serving'] };
}

function rolledBackMetadata(cause: string, metadataUrl?: string): Finding {
  return finding('metadata-rollback', 'critical', null, {
    summary: 'The metadata was rolled back',
    cause,
    remedy:
      'restore the latest metadata, or reconcile it with the bookies, starting with daybook shell reconcile --dry-run (docs/failures.md#disaster-recovery)',
    command: onMetadata('shell reconcile --dry-run', metadataUrl),
  });
}

/** A command that does not go through a broker. It cannot run as printed without the metadata's URL. */
function onMetadata(command: string, url: string | undefined): string | undefined {
  return url === undefined ? undefined : commandLine(`${command} --metadata`, url);
}

type Bookie = StorageState['bookies'][number];

/** Registered, but it did not report its disks in time. */
export function isSilent({ state, totalBytes }: Bookie): boolean {
  return (state === 'writable' || state === 'read-only') && totalBytes === undefined;
}

export function storageFindings(
  { bookies, ledgersMissingCopies }: StorageState,
  facts: ClusterFacts,
  nowMs: number,
  metadataUrl?: string,
): Finding[] {
  const ageOf = (atMs: number | undefined): number | null => (atMs === undefined ? null : Math.max(0, nowMs - atMs));
  const findings = bookies.flatMap((bookie) => bookieFinding(bookie, ageOf(facts.bookieChangesMs.get(bookie.bookieId))) ?? []);
  const { state, markedAtMs, ensembleSize = 0, isOnlyMisplaced } = facts.repair;
  // A ledger that is only misplaced has all its replicas, and is reported separately.
  if (ledgersMissingCopies <= (isOnlyMisplaced ? facts.misplaced.count : 0)) return findings;
  const writableCount = bookies.filter((bookie) => bookie.state === 'writable').length;
  const isPlanned = bookies.some((bookie) => bookie.state === 'leaving') && !bookies.some((bookie) => bookie.state === 'down');
  const words = {
    impossible: {
      cause: `no repair is possible until a bookie is started or added: ledgers need ${ensembleSize} writable bookies, and there ${writableCount === 1 ? 'is' : 'are'} ${writableCount}`,
      remedy: 'start the bookies that are down, make room on those that are read-only, or add a bookie',
      command: 'daybook admin bookies',
    },
    running: {
      cause: 'a bookie is down, is leaving or has lost data, and autorecovery is copying its ledgers',
      remedy: "wait for the number to fall; if it does not, autorecovery's log gives the cause for each ledger",
      command: onMetadata('shell listunderreplicated', metadataUrl),
    },
    disabled: {
      cause: 'autorecovery is disabled, so nothing repairs them',
      remedy: 'enable autorecovery',
      command: onMetadata('shell autorecovery --enable', metadataUrl),
    },
    absent: {
      cause: 'no autorecovery process is running, so nothing repairs them',
      remedy: 'start autorecovery',
      command: onMetadata('autorecovery', metadataUrl),
    },
  }[state === 'running' && writableCount < ensembleSize ? 'impossible' : state];
  const summary = `${counted(ledgersMissingCopies, 'ledger is', 'ledgers are')} under-replicated`;
  const severity = state !== 'running' ? 'critical' : isPlanned && writableCount >= ensembleSize ? 'info' : 'warning';
  return [...findings, finding('under-replicated', severity, ageOf(markedAtMs), { summary, ...words })];
}

function bookieFinding(member: Bookie, forMs: number | null): Finding | undefined {
  const { bookieId: bookie, state, heldUpBy, totalBytes = 0, freeBytes = 0 } = member;
  const subject = { bookie };
  const usedShare = totalBytes === 0 ? 0 : 1 - freeBytes / totalBytes;
  const used = `${Math.floor(usedShare * 100)}% full`;
  const freeSpace = 'clear backlogs, shorten retention, enlarge the disk, or add a bookie and rebalance';
  if (state === 'down') {
    const cause = 'it is not registered: its process has stopped, or it cannot reach the metadata store';
    const remedy = 'start it with its own settings and directories; if it is lost for good, decommission it';
    return finding('bookie-down', 'critical', forMs, { subject, summary: `Bookie ${bookie} is down`, cause, remedy });
  }
  if (isSilent(member)) {
    const cause = 'it is registered, but does not answer the broker';
    const remedy = 'check its process, its disks and the network to it';
    return finding('bookie-down', 'critical', null, { subject, summary: `Bookie ${bookie} is not responding`, cause, remedy });
  }
  if (heldUpBy !== undefined) {
    const remedy = 'remove the obstacle, or cancel the decommission; after a scale-down, only scaling up again cancels it';
    const command = commandLine('admin call DELETE', `bookies/decommission/${encodeURIComponent(bookie)}`);
    return finding('blocked-decommission', 'warning', null, { subject, summary: `Bookie ${bookie} cannot leave`, cause: heldUpBy, remedy, command });
  }
  if (state === 'read-only') {
    const cause = `its disks are ${used}; a bookie becomes read-only at diskUsageThreshold, when a disk fails, or on request`;
    const remedy = `if its disks are full, ${freeSpace}; otherwise check its log`;
    return finding('disk-full', 'critical', forMs, { subject, summary: `Bookie ${bookie} is read-only`, cause, remedy });
  }
  if (state !== 'writable' || usedShare < thresholds.diskUsedShare) return undefined;
  const cause = 'it becomes read-only at diskUsageThreshold, which is 95% by default';
  return finding('disk-full', 'warning', null, { subject, summary: `The disks of bookie ${bookie} are ${used}`, cause, remedy: freeSpace });
}

export function memberFindings(
  { rollback, hold, access, lastBackup, releases, skews }: ClusterFacts,
  { brokerId, nowMs, metadataUrl }: { brokerId: string; nowMs: number; metadataUrl?: string | undefined },
): Finding[] {
  const findings = skews.map(({ peer, skewMs, sinceMs }) =>
    finding('clock-skew', 'warning', Math.max(0, nowMs - sinceMs), {
      subject: { broker: peer },
      summary: `The clock of broker ${peer} is ${skewText(skewMs)} that of ${brokerId}`,
      cause: 'their clocks are not synchronized, so expiry, retention and delayed delivery shift when a topic moves between them',
      remedy: 'synchronize the clocks of all hosts with NTP',
    }),
  );
  if (rollback !== undefined) findings.push(rolledBackMetadata(clusterErrors.METADATA_OLDER(rollback).message, metadataUrl));
  findings.push(...heldDeletion(hold, nowMs), ...openMetadata(access, metadataUrl));
  const backupAgeMs = nowMs - (lastBackup?.completedMs ?? nowMs);
  if (lastBackup !== undefined && backupAgeMs > thresholds.backupMs) {
    findings.push(
      finding('stale-backup', 'warning', backupAgeMs - thresholds.backupMs, {
        summary: `The last backup is ${Math.floor(backupAgeMs / 3_600_000)} hours old`,
        cause: `no backup has completed since ${lastBackup.id} in ${lastBackup.location}`,
        remedy: 'take a backup, and check the job that should take them',
        command: commandLine('backup', lastBackup.location),
      }),
    );
  }
  const distinct = (values: readonly unknown[]): number => new Set(values).size;
  if (distinct(releases.map(({ featureLevel }) => featureLevel)) > 1 || distinct(releases.flatMap(({ version }) => version ?? [])) > 1) {
    const remedy = 'finish the rolling upgrade (docs/upgrading.md); features of the newer release stay off until then';
    findings.push(finding('mixed-versions', 'info', null, { summary: 'The cluster runs mixed versions', cause: releasesText(releases), remedy }));
  }
  return findings;
}

function heldDeletion(hold: ClusterFacts['hold'], nowMs: number): Finding[] {
  const state = holdStateOf(hold, nowMs);
  if (hold === undefined || state === undefined) return [];
  const { text: cause, wayOut: remedy } = holdReasons[state];
  const { severity, summary, option, ...action } = {
    held: {
      severity: 'warning' as const,
      summary: 'Deletion is on hold after a reconciliation',
      option: '',
      label: 'Resume deletion',
      path: deletionHoldPath,
      effect: 'TTLs, eviction quotas, retention and the deletion of inactive topics and subscriptions apply at once, as the policies now stand.',
    },
    returning: {
      severity: 'info' as const,
      summary: 'The cluster waits for subscriptions that a reconciliation may have lost',
      option: ' --final',
      label: 'Stop waiting',
      path: `${deletionHoldPath}?final=true`,
      effect: 'A consumer whose subscription was lost, and that returns later, may miss its backlog.',
    },
  }[state];
  const words = { summary, cause, remedy, command: releaseCommand + option, actions: [{ ...action, method: 'DELETE' as const, destructive: true }] };
  return [finding('deletion-hold', severity, null, words)];
}

function openMetadata({ obstacle, openedWith }: ClusterFacts['access'] = {}, metadataUrl: string | undefined): Finding[] {
  if (obstacle === undefined && openedWith === undefined) return [];
  const words =
    obstacle === undefined
      ? {
          cause: 'it was opened with daybook shell protectmetadata --open',
          remedy: 'give all members the new credentials, or close it again',
          command: onMetadata('shell protectmetadata', metadataUrl),
        }
      : { cause: obstacle, remedy: 'start every member with the same metadataCredentials; the metadata then closes by itself' };
  return [finding('open-metadata', 'warning', null, { summary: 'The metadata is open to any caller', ...words })];
}

function releasesText(releases: ClusterFacts['releases']): string {
  const members = new Map<string, string[]>();
  for (const { member, version, featureLevel } of releases) {
    const release = `${version === undefined ? '' : `version ${version} with `}${featureLevel === undefined ? 'no feature level' : `feature level ${featureLevel}`}`;
    members.set(release, [...(members.get(release) ?? []), member]);
  }
  const named = (all: string[]): string => all.slice(0, 5).join(', ') + (all.length > 5 ? ` and ${all.length - 5} more` : '');
  return Array.from(members, ([release, all]) => `${named(all)}: ${release}`).join('; ');
}
