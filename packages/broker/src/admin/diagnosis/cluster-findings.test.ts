import t from 'tap';
import type { StorageState } from '../../common/contract/broker.ts';
import type { ClusterFacts } from '../../common/contract/diagnosis.ts';
import { memberFindings, storageFindings } from './cluster-findings.ts';
import { commandLine, type Finding } from './findings.ts';

const nowMs = 100 * 3_600_000;
const quiet: ClusterFacts = {
  rollback: undefined,
  lastBackup: undefined,
  releases: [
    { member: 'broker a', version: '1', featureLevel: 4 },
    { member: 'bookie b', featureLevel: 4 },
  ],
  skews: [],
  bookieChangesMs: new Map(),
  repair: { state: 'running', markedAtMs: undefined },
  misplaced: { count: 0 },
  withoutZone: [],
  scaling: undefined,
};
const brief = (findings: Finding[]): string => findings.map(({ severity, kind }) => `${severity} ${kind}`).join();

t.test('states of a bookie → their problems', async (t) => {
  const cases: [Partial<StorageState['bookies'][number]>, marked: number, expected: string][] = [
    [{ freeBytes: 11 }, 0, ''],
    [{ freeBytes: 9 }, 0, 'warning disk-full'],
    [{ state: 'read-only' }, 0, 'critical disk-full'],
    [{ totalBytes: undefined }, 0, 'critical bookie-down'],
    [{ state: 'down', totalBytes: undefined }, 2, 'critical bookie-down,warning under-replicated'],
    [{ state: 'leaving' }, 2, 'info under-replicated'],
    [{ state: 'leaving', heldUpBy: 'too few bookies' }, 0, 'warning blocked-decommission'],
    [{ state: 'left', totalBytes: undefined }, 0, ''],
  ];
  for (const [state, ledgersMissingCopies, expected] of cases) {
    const bookie = { bookieId: 'b', state: 'writable', address: '', httpAddress: '', totalBytes: 100, freeBytes: 50, ...state };
    t.equal(brief(storageFindings({ bookies: [bookie], ledgersMissingCopies }, quiet, nowMs)), expected, JSON.stringify(state));
  }
});

t.test('facts about the cluster → their problems', async (t) => {
  const backup = (hours: number) => ({ id: 'x', location: 'l', completedMs: nowMs - hours * 3_600_000 });
  const cases: [Partial<ClusterFacts>, string][] = [
    [{}, ''],
    [{ lastBackup: backup(25) }, ''],
    [{ access: { obstacle: 'no bookie is running' } }, 'warning open-metadata'],
    [{ access: { openedWith: 'ab' } }, 'warning open-metadata'],
    [{ hold: { reconciledAtMs: 0 } }, 'warning deletion-hold'],
    [{ lastBackup: backup(27) }, 'warning stale-backup'],
    [{ rollback: 'a bookie has newer ledgers' }, 'critical metadata-rollback'],
    [{ releases: [...quiet.releases, { member: 'broker c', version: '2', featureLevel: 4 }] }, 'info mixed-versions'],
    [{ releases: [...quiet.releases, { member: 'bookie c', featureLevel: 3 }] }, 'info mixed-versions'],
  ];
  for (const [facts, expected] of cases)
    t.equal(brief(memberFindings({ ...quiet, ...facts }, { brokerId: 'a', nowMs })), expected, JSON.stringify(facts));
});

t.test('names in a command → a shell takes each as one argument, and none as an option', async (t) => {
  t.equal(commandLine('admin', 'a/b', "$(x) 'y'", '-f'), `daybook admin -- a/b '$(x) '\\''y'\\''' -f`);
});

t.test('marked ledgers → no promise of a repair that has no target, and only commands that run as printed', async (t) => {
  const bookies = ['writable', 'writable', 'down'].map((state, index) => ({ bookieId: `b${index}`, state, totalBytes: 100, freeBytes: 50 }));
  const described = (repair: object, url?: string, more = {}) =>
    storageFindings({ bookies, ledgersMissingCopies: 2 }, { ...quiet, repair: { ...quiet.repair, ...repair }, ...more }, nowMs, url).map((one) =>
      one.describe(),
    );
  const [down, stuck] = described({ ensembleSize: 3 }, 'zk://z/p');
  t.equal(down.remedy.command, undefined);
  t.match(stuck, { cause: /^no repair is possible until a bookie is started or added/, remedy: { command: 'daybook admin bookies' } });
  t.match(described({ ensembleSize: 2 }, 'zk://z/p')[1], {
    cause: /is copying/,
    remedy: { command: 'daybook shell listunderreplicated --metadata zk://z/p' },
  });
  t.equal(described({ state: 'disabled' }, 'zk://z/p')[1].remedy.command, 'daybook shell autorecovery --enable --metadata zk://z/p');
  t.equal(described({ state: 'absent' })[1].remedy.command, undefined);
  t.equal(described({ isOnlyMisplaced: true }, undefined, { misplaced: { count: 2 } }).length, 1, 'misplaced ledgers lack no replica');
});
