import { type BookieScaling, isScalingStale } from '@daybook/metadata/internal';
import type { ClusterFacts } from '../../common/contract/diagnosis.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import { finding } from './cluster-findings.ts';
import { counted, type Finding } from './findings.ts';

/* Problems with the placement of ledgers. Only superusers see those of zones and of bookie autoscaling. */

export function zoneFindings({ misplaced, withoutZone, repair }: ClusterFacts): Finding[] {
  const findings: Finding[] = [];
  if (misplaced.count > 0) {
    const isRepaired = repair.state === 'running';
    findings.push(
      finding('shared-zone', 'warning', null, {
        summary: `${counted(misplaced.count, 'ledger has', 'ledgers have')} replicas that share a zone or rack`,
        cause: `they were written or repaired while fewer zones were available or known; for example, ${misplaced.example}`,
        remedy: isRepaired
          ? 'autorecovery moves them unless repairedPlacementPolicyNotAdheringBookieEnable is off; each zone needs a writable bookie'
          : `only autorecovery moves them, and it is ${repair.state === 'disabled' ? 'disabled' : 'not running'}`,
      }),
    );
  }
  const [bookie] = withoutZone;
  if (bookie !== undefined) {
    findings.push(
      finding('shared-zone', 'warning', null, {
        subject: { bookie },
        summary:
          withoutZone.length === 1 ? `Bookie ${bookie} has no zone` : `Bookie ${bookie} and ${counted(withoutZone.length - 1, 'other')} have no zone`,
        cause: 'other bookies have a zone or rack, so replicas may share a zone unnoticed, and repair does not restore the spread',
        remedy: 'label its node with topology.kubernetes.io/zone and restart it, or set its rack; in Kubernetes, its log says why it found no zone',
      }),
    );
  }
  return findings;
}

export function scalingFindings(scaling: BookieScaling | undefined, nowMs: number): Finding[] {
  if (scaling === undefined) return [];
  const summary = 'Bookie autoscaling cannot act';
  if (isScalingStale(scaling, nowMs)) {
    const cause = 'no autorecovery process with the setting bookieScaling is the auditor';
    return [finding('blocked-scaling', 'warning', nowMs - scaling.atMs, { summary, cause, remedy: 'check the autorecovery pods and their logs' })];
  }
  return scaling.obstacle === undefined ? [] : [finding('blocked-scaling', 'warning', null, { summary, ...scaling.obstacle })];
}

/** Only superusers learn the names of bookies. */
export function placementReason(obstacle: string, isForSuperuser: boolean): Reason {
  return {
    code: 'storage',
    text: `no new ledger can be placed${isForSuperuser ? `: ${obstacle}` : ', because too few suitable bookies are writable'}`,
    wayOut: 'start, free or add bookies, assign them to the required groups and racks, or change the policies persistence and bookieAffinity',
  };
}
