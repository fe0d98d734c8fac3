import { program, step, task } from './known/fixed.ts';
import type { Program, Step } from './program.ts';

const sendOnce = (key: string, afterMs: number = 100): Step =>
  step('send-once', { device: 'server', variant: 'library', messages: [{ key, idempotencyKey: 'a' }] }, afterMs);
const send = step('send', { device: 'server', keys: ['ann'], color: 'red' });
const userSend = step('user-send', { user: 'dee', variant: 'plain', messages: [{ key: 'ann' }] }, 2000);
const profile = (variant: string): Step => step('profile', { variant, key: 'ann' }, 1000);
const change = (variant: string): Step => step('change-if-match', { variant, number: 10_000, pauseMs: 0 });
const keep = (...list: string[]): Step => step('keep', { list: list.map((operation) => operation.split(': ')) });
const daysPass = step('days-pass', { days: 9 });
const traffic = (variant: string, pauseMs: number, round: number): Step =>
  step('scale-under-traffic', { device: 'server', variant, pauseMs, workMs: 150, changes: [round] });
const jobs = (...keys: string[]): Step => step('send-jobs', { variant: 'now', keys });
const worker = (name: string, settings: object, habits: string[]): Step => {
  const service = { subscription: 'billing', settings: { type: 'Shared', start: 'earliest', ...settings }, style: 'run', habits };
  return step('consume', { worker: name, service, concurrency: 2 });
};
const onStandalone = (kind: string, variant: string): Program => task(kind, variant, 'plain', [], { storage: 'standalone' });

/** For each defect, the check that finds it, and a program. Where the timing decides, there are several to try in turn. */
export const finders: Readonly<Record<string, readonly [string, ...Program[]]>> = {
  'an idempotency key is known only to its partition': [
    'repeat-stored',
    program('scalable', [sendOnce('ann'), step('split', { number: 0 }), sendOnce('bob', 1000)]),
  ],
  "a duplicate does not get its original's id": [
    'duplicate-id',
    program('scalable', [sendOnce('ann'), step('split', { number: 0 }), sendOnce('bob', 1000)]),
  ],
  'a resend is recognised only while the log has its first copy': [
    'stored-twice',
    program('plain', [send, step('lose-responses', { number: 0, durationMs: 2000 }), send, step('unload')]),
  ],
  'an erasure leaves values in ancestors and other partitions': [
    'erased-readable',
    program('scalable', [profile('set'), step('split', { number: 0 }, 1000), profile('delete'), profile('erase')]),
  ],
  "a revocation misses tokens that the cluster's key has signed": [
    'user-revoked',
    program('plain', [step('revoke-writer', { user: 'dee' }), userSend]),
  ],
  'the policies of a partitioned topic ignore If-Match': ['if-match-ignored', program('partitioned', [change('topic policy')])],
  'tenant quotas ignore If-Match': ['if-match-ignored', program('plain', [change('quotas')])],
  "a user's filter releases other users' messages": [
    'waiting-not-delivered',
    program('plain', [keep('subscribe: ann', 'send: bob', 'send: ann', 'consume: ann')]),
  ],
  'consumed messages wait again when their subscription is deleted': [
    'consumed-returns',
    program('plain', [keep('subscribe: billing', 'send: ann', 'consume: billing', 'unsubscribe: billing')]),
  ],
  'a terminated topic is never deleted': [
    'terminated-stays',
    program('plain', [keep('subscribe: billing', 'send: ann', 'consume: billing', 'terminate'), daysPass]),
  ],
  'children are read before their parents have been received': ['scaling-order', program('scalable', [traffic('Failover', 20, 5)])],
  'a message that a sealed segment has counts as new': [
    'sequence-id-stored',
    program('scalable', [
      step('resume-import', { device: 'server', topic: 'lines', variant: 'keyed', pauseMs: 300 }),
      step('split', { number: 0 }, 200),
    ]),
  ],
  'a running job takes no slot of its key': [
    'key-limit',
    program('plain', [worker('worker', { concurrencyPerKey: 1 }, ['long']), jobs('ann'), jobs('ann')]),
  ],
  'a limit per key holds only in each partition': [
    'key-limit',
    program('scalable', [worker('worker', { concurrencyPerKey: 1 }, ['long']), jobs('ann'), step('split', { number: 0 }), jobs('ann')]),
  ],
  'a worker is not told that it has lost a job': [
    'signal-missing',
    program('plain', [worker('worker', {}, ['heeds-long']), jobs('ann'), step('cancel-job', { subscription: 'billing', age: 0 }, 1000)]),
  ],
  'a worker cannot reclaim its jobs': [
    'job-kept',
    ...[1, 2, 3, 4, 5, 6].map((seed) =>
      program('plain', [worker('worker1', {}, ['long', 'long']), jobs('ann', 'bob'), worker('worker2', {}, []), step('unload', {}, 1000)], {
        seed,
        latencyMaxMs: 40,
      }),
    ),
  ],
  'nobody completes an interrupted change': [
    'send-fails',
    ...[24, 23, 25, 22, 26, 21, 27].map((writesCount) =>
      program('scalable', [traffic('Exclusive', 300, 3), step('kill-broker-at-write', { writesCount }, 400)]),
    ),
  ],
  'offloaded messages lose their last byte': ['stored-lost', program('plain', [send, step('offload', { number: 1 }, 1000)])],
  'the record of a deleted object stays': [
    'offload-leftover',
    program('plain', [send, step('offload', { number: 0 }, 1000), step('truncate', {}, 5000)]),
  ],
  'the segments of a converted topic inherit no subscriptions': ['ttl-exact', task('limit-age', 'TTL of the topic', 'partitioned', ['convert'])],
  'a conversion empties the old partitions': ['stored-lost', program('partitioned', [send, step('convert', { number: 0 }, 1000)])],
  'a cleared backlog stays': ['subscription-stats', task('administer-subscriptions', 'Shared')],
  'a subscription can be created twice': ['subscription-exists', task('administer-subscriptions', 'Shared')],
  'a subscription can be deleted while it is in use': ['subscription-in-use', task('administer-subscriptions', 'Exclusive')],
  'a reset by time goes to the end': ['reset-by-time', task('administer-subscriptions', 'Shared', 'scalable', ['split'])],
  'subscriptions never expire': ['subscription-expiry', task('expire-subscription', 'Shared', 'partitioned')],
  'subscriptions expire at once': ['subscription-expiry', task('expire-subscription', 'Shared', 'scalable')],
  'a TTL is cut in half': ['ttl-exact', task('limit-age', 'TTL of the topic')],
  'an age quota evicts nothing': ['age-quota-exact', task('limit-age', 'quota of the namespace')],
  'a retention keeps nothing': ['retained-lost', task('retain', 'on the topic')],
  "a tenant's quota does not free the current ledger": ['quota-frees-nothing', task('fill-tenant-quota', 'without a retention')],
  'a compacted subscription skips the view': [
    'compacted-subscription',
    task('subscribe-compacted', 'after a TTL has passed', 'plain', ['trim', 'unload', 'trim']),
  ],
  'an inactive topic is deleted with its idempotency keys': ['inactive-forgets-keys', task('repeat-after-idling', 'without subscriptions')],
  'a restore forgets the idempotency keys': ['restored-keys', task('back-up-and-restore', 'a deleted topic')],
  'the snapshot of the idempotency keys keeps a disk full': ['full-disk-stays', onStandalone('consume-full-disk', 'idempotency keys')],
  "a job's key and failure reason are written to the metadata": ['erased-in-file', task('erase-user', 'a cancelled job')],
  'a cursor with many holes needs a ledger': ['full-disk-consuming', onStandalone('consume-full-disk', 'many delayed jobs')],
  'each write of a cursor has its whole state': [
    'ack-bytes',
    task('measure-acknowledgements', 'among delayed jobs', 'plain', [], { storage: 'memory' }),
  ],
  'a restored topic refuses the positions of its source': ['restored-position', task('back-up-and-restore', 'a deleted topic')],
  'a backup takes whatever has been committed on each topic': [
    'restored-transaction',
    ...[1, 2, 3].map((seed) => task('back-up-and-restore', 'a deleted namespace', 'plain', [], { seed })),
  ],
  'a segment is pruned before its restore': [
    'restore-fails',
    ...[1, 2, 3].map((seed) => task('back-up-and-restore', 'everything into a new cluster', 'scalable', [], { seed })),
  ],
  'a reconciliation returns the rights that were taken away': ['reconciled-right', onStandalone('reconcile', "a topic's grant")],
  'a reconciliation does not find offloaded ledgers': ['reconciled-messages', onStandalone('reconcile', 'offloaded ledgers')],
  'a reconciliation forgets the idempotency keys': ['reconciled-keys', onStandalone('reconcile', "a tenant's admin")],
  'a far-future delay breaks /metrics': ['metrics-fail', task('use-extremes', 'delays')],
  'apply --prune deletes a topic that retains for ever': ['pruned-kept', task('prune', 'a retention for ever on the topic')],
  "produce lets a role terminate an admin's topic": ['others-topic-terminated', task('try-lesser-rights', 'produce')],
  "consume lets a role cancel another role's jobs": ['others-subscription', task('try-lesser-rights', 'consume')],
  'a feature has a cursor that is not declared': ['state-undeclared', program('plain', [sendOnce('ann')])],
};
