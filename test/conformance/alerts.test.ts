import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import t from 'tap';

const skip = spawnSync('promtool', ['--version']).status !== 0 && 'promtool is not installed (Debian: the promtool or prometheus package)';
const rules = ['alerts.yaml', 'backup-alerts.yaml']
  .map((name) => readFileSync(new URL(`../../deploy/helm/daybook/${name}`, import.meta.url), 'utf8'))
  .join('');

/** Values at one per minute, by series. */
type Series = Readonly<Record<string, string>>;

function series(name: string, values: string, { cluster = 'blue', instance = 'one', more = '' } = {}): Series {
  return { [`${name}{namespace="${cluster}",job="daybook",instance="${instance}"${more}}`]: values };
}

const bookie = series('daybook_bookie_writable', '1x600', { instance: 'bookie' });
const auditor = series('auditor_ELECTED', '1x600');
const greenAuditor = series('auditor_ELECTED', '1x600', { cluster: 'green' });
const second = { instance: 'two' };
const directory = { more: ',directory="/data"' };
const disk = (free: string): Series => ({
  ...series('daybook_bookie_disk_free_bytes', free, directory),
  ...series('daybook_bookie_disk_total_bytes', '100x600', directory),
});
const heapLimit = series('daybook_heap_limit_bytes', '100x600');
const missing = 'auditor_NUM_UNDER_REPLICATED_LEDGERS';
const replicator = (name: string, topic: string, values: string): Series =>
  series(`pulsar_replication_${name}`, values, { more: `,remote_cluster="west",topic="${topic}"` });
const delay = (topic: string, values: string): Series => replicator('delay_in_seconds', topic, values);
const lastBackup = 'daybook_backup_last_success_timestamp_seconds';

/** The alert must fire for the blue cluster alone at `firingAt`, and not at all at `silentAt` (in minutes). */
const cases: readonly (readonly [alert: string, situation: string, input: Series, firingAt: number[], silentAt: number[]])[] = [
  ['CopiesMissing', 'slow repair', { ...auditor, ...series(missing, '4x40 0x20') }, [35], [20, 45]],
  ['CopiesMissing', 'former auditor', { ...auditor, ...series('auditor_ELECTED', '0x60', second), ...series(missing, '4x60', second) }, [], [50]],
  ['LedgersGivenUp', 'until repaired', series('replication_worker_NUM_LEDGERS_GIVEN_UP', '2x100 0x20'), [1, 90], [105]],
  ['ErasureOverdue', 'until a pass completes', series('daybook_bookie_erasure_overdue', '1x100 0x20'), [70], [30, 110]],
  ['NoAuditor', 'not elected', series('auditor_ELECTED', '0x20 1x20'), [10], [2, 30]],
  ['NoAuditor', 'dies beside a healthy cluster', { ...bookie, ...greenAuditor, ...series('auditor_ELECTED', '1x20 stale') }, [30, 500], [15]],
  ['NoAuditor', 'never started', bookie, [10], []],
  ['NoAuditor', 'two elected', { ...auditor, ...series('auditor_ELECTED', '1x60', second) }, [10], []],
  ['NoAuditor', 'standalone', { ...bookie, ...series('daybook_topics', '3x60', { instance: 'bookie' }) }, [], [30]],
  ['BookieReadOnly', 'for a while', series('daybook_bookie_writable', '0x30 1x30'), [20], [10, 55]],
  ['DiskFillingUp', 'steadily', disk('60-0.5x110'), [100], [50, 80]],
  ['DiskFailed', 'at once', series('daybook_bookie_disk_failed', '0x9 1x9', directory), [11], [5]],
  ['MetadataRolledBack', 'until reconciled', series('daybook_metadata_rolled_back', '0x9 1x9 0x9'), [11], [5, 25]],
  ['BookieInLimbo', 'for a while', series('daybook_bookie_limbo', '1x80 0x80'), [70], [50, 150]],
  ['BookieLeavesSlowly', 'stalls after an hour', series('daybook_bookie_leaving_ledgers', '90-1x60 30x500'), [440], [400]],
  ['BookieLeavesSlowly', 'steady progress', series('daybook_bookie_leaving_ledgers', '0x9 900-1x600'), [], [370, 500]],
  ['HeapNearlyFull', 'stays full', { ...heapLimit, ...series('nodejs_heap_size_used_bytes', '40x20 80x30 40x20') }, [45], [25, 60]],
  ['HeapNearlyFull', 'garbage', { ...heapLimit, ...series('nodejs_heap_size_used_bytes', '50+5x8 50+5x8 50+5x8') }, [], [17, 26]],
  ['BrokerCutOff', 'for a while', series('daybook_broker_cut_off', '1x10 0x10'), [5], [1, 15]],
  ['ClockSkew', 'for a while', series('daybook_broker_clock_skew_seconds', '30x10 4x20'), [8], [3, 25]],
  ['ScaleUnknown', 'for a while', series('daybook_bookie_scale_known', '0x30 1x30'), [20], [10, 55]],
  ['TopicMetricsOmitted', 'for a while', series('daybook_topic_metrics_omitted', '7x30 0x30'), [20], [10, 55]],
  ['TieredStorageFailing', 'for a while', series('daybook_offload_failures_total', '0+2x30 60x30'), [20], [10, 55]],
  ['ReplicationLagging', 'once for two topics', { ...delay('a', '0+60x20 0x20'), ...delay('b', '0+50x20 0x20') }, [10], [4, 25]],
  ['ReplicationLagging', 'a steady small delay', { ...delay('a', '40x30'), ...delay('b', '40x30') }, [], [20]],
  ['ReplicationDisconnected', 'for a while', replicator('disconnected_count', 'a', '1x20 0x20'), [15], [5, 25]],
  ['BackupOverdue', 'until the next success', series(lastBackup, '60x1700 102000x100'), [1600], [1500, 1750]],
  ['BackupOverdue', 'no backups', series(lastBackup, '0x1700'), [], [1600]],
  ['NeverBackedUp', 'until the first success', series(lastBackup, '0x1700 102000x100'), [1600], [1500, 1750]],
];

t.test('alerts: each has a test', async (t) => {
  t.same(new Set(rules.match(/(?<=alert: Daybook)\w+/g)), new Set(cases.map(([alert]) => alert)));
});

for (const [alert, situation, input, firingAt, silentAt] of cases) {
  t.test(`alert ${alert}: ${situation}`, { skip }, async (t) => {
    const test = {
      interval: '1m',
      input_series: Object.entries(input).map(([name, values]) => ({ series: name, values })),
      promql_expr_test: [...firingAt, ...silentAt].map((minute) => ({
        expr: `count by (namespace) (ALERTS{alertname="Daybook${alert}",alertstate="firing"})`,
        eval_time: `${minute}m`,
        exp_samples: firingAt.includes(minute) ? [{ labels: '{namespace="blue"}', value: 1 }] : [],
      })),
    };
    const cwd = t.testdir({
      'rules.yaml': `groups:\n- name: daybook\n  rules:\n${rules.replace(/^/gm, '  ')}`,
      'test.json': JSON.stringify({ rule_files: ['rules.yaml'], tests: [test] }),
    });
    const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', 'test.json'], { cwd, encoding: 'utf8', timeout: 25_000 });
    t.equal(status, 0, 'promtool agrees', { stdout, stderr });
  });
}
