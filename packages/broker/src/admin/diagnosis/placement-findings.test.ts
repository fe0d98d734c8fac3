import t from 'tap';
import { scalingFindings, zoneFindings } from './placement-findings.ts';

const texts = (findings) =>
  findings.map(({ kind, describe }) => `${kind}: ${describe().summary}; ${describe().cause}; ${describe().remedy.text}`).join('\n');

t.test('zones and autoscaling → their problems', async (t) => {
  const quiet = { misplaced: { count: 0 }, withoutZone: [], repair: { state: 'running' } };
  const misplaced = { count: 2, example: 'ledger 7 is on b1 in /a' };
  t.equal(texts(zoneFindings(quiet)), '');
  t.match(texts(zoneFindings({ ...quiet, misplaced })), /^shared-zone: 2 ledgers have replicas that share a zone.*ledger 7.*autorecovery moves them/);
  t.match(texts(zoneFindings({ ...quiet, misplaced, repair: { state: 'absent' } })), /it is not running/);
  t.match(texts(zoneFindings({ ...quiet, withoutZone: ['b1', 'b2'] })), /Bookie b1 and 1 other have no zone/);

  const scaling = { mode: 'apply', atMs: 0, reason: 'fine', decisions: [] };
  t.equal(texts([undefined, scaling].flatMap((record) => scalingFindings(record, 60_000))), '');
  t.match(texts(scalingFindings(scaling, 200_000)), /^blocked-scaling: .*no autorecovery process/);
  t.match(texts(scalingFindings({ ...scaling, obstacle: { cause: 'capped', remedy: 'raise it' } }, 0)), /capped; raise it$/);
});
