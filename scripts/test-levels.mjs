// Assigns each built test file to a level. `npm run test:unit` runs `unit`, `npm test` adds `integration`, `.ci/run` adds `slow`,
// and `npm run test:long` runs `long`.

/** Matches a package's tests whose paths end in one of these patterns. */
const testsOf =
  (name) =>
  (...ends) =>
    new RegExp(`^packages/${name}/dist/(.*/)?(${ends.join('|')})\\.test\\.`);
const [broker, cli] = [testsOf('broker'), testsOf('cli')];

/** Tests that break whole clusters. They run one at a time. */
const chaos = [/^test\/dist\/chaos\/(?!tcp-proxy|losses)/, /^test\/dist\/compatibility\/(latest-release|protect-cluster)\./];

/** Tests that take too long for every change: chaos runs, disaster recovery, older upgrades, tests of the test tools and the console's longest tours. */
const long = [
  /^test\/dist\/chaos\/((broker|client|geo|ledger)-chaos|kill-bookie|lose-(bookie|cluster)|network-faults)\b/,
  /^test\/dist\/compatibility\/(protect|every-old)-cluster\./,
  /^test\/dist\/(sim\/sim|bench\/(bare-pulsar|bench)|docs\/test-runners)\./,
  broker('http/console', 'console-(messages|operations|outcomes|problems)', 'simulation'),
  /^packages\/cli\/dist\/(older-metadata|deletion-hold)\./,
  cli('login/keycloak'),
];

/** Tests that take more than about 10 seconds, except those of core features. */
const slow = [
  ...chaos,
  /^examples\/dist\/(commands|jobs)\./,
  /^test\/dist\/(docs\/(browser-page|shell-blocks|geo-replication-page|retention-page)|conformance\/(alerts|cluster)|compatibility\/(stored-data|old-cluster))\./,
  /^test\/dist\/client\/(browser(-faults)?|slow-links|connections|first-messages|origins|other-runtimes|package|restored-copy|scalable-(replication|topics)|table-view|topic-shapes)\./,
  /^packages\/bookie\/dist\/(bookie-crash|garbage-crash|garbage-life|repair-journals|bookie-checkpoints|bookie-syncs)\./,
  /^test\/dist\/(advisories|runner|version|sim\/application\/(known|mutations)|object-storage\/folder-offload)\./,
  cli('(bookie|broker)-process', 'backup/backup', 'cluster-secret', 'damaged-copies', 'encrypted-cluster', 'interrupted-start', 'main', 'package'),
  cli('tokens', 'admin/(admin|real-broker)', 'run-cluster', 'ledger-commands', 'migrate/(hand-over|migrate)', 'shell-(live|repair)'),
  cli('apply/apply', 'autorecovery', 'restore-ids', 'consume', 'doctor', 'full-disk', 'login/(commands|providers)', 'run-simulator'),
  broker(
    'http/console.*',
    'generated-calls',
    'routes/diagnosis/problems',
    'policy-limits',
    'binary-front-end',
    'scalable-sessions',
    'session-socket',
  ),
  broker('interrupted-steps', 'lease', 'paused-broker', 'topics/base/admission', 'cursor-state-format', 'topic-replication'),
  testsOf('metadata')('zookeeper-(ensemble|store)|tree-access'),
];

/** Tests that start processes, read global state or take several seconds. */
const integration = [
  /^(examples|packages\/cli)\//,
  /^test\/dist\/(?!scenarios\/)/,
  /^packages\/bookie\/dist\/(bookie-(real-disk|directories-crash)|shell\/damaged-logs)\./,
  broker('connection-(limits|memory)', 'error-mapping', 'tls-listener', 'start-front-end', 'binary/relay', 'routes/tenants/tenant-quotas', 'who-may'),
  broker('audit/protocols', 'replication-findings', 'compacted-subscriptions', 'remote-partitions', 'topic-changes', 'deletion-races'),
  broker('payload-queue', 'ack-set', 'folder-store', 'operations/(operations|incarnations)'),
  broker('replication/(policies/.*|letter-filter|quotas|remote/cluster-access|remote-(schemas|topics)|replicated-(messages|subscriptions))'),
  /^packages\/runtime\/dist\/(real\/|bytes\/crc32c\.|sim\/event-queue\.)/,
];

/** Tests that inspect their process: its memory, its V8 flags or the modules that it has loaded. The network model replaces its timers, and the world `application` its sockets. */
const ownProcess = [
  /\/(append\/payload-queue|cursors\/ack-set|shared\/error-mapping|real\/heap-headroom|client\/networks)\.test\./,
  /\/sim\/application\//,
];

export const levels = ['unit', 'integration', 'slow', 'long'];

export function runsAlone(file) {
  // The last one needs the fixed port of `daybook login`.
  return [...chaos, cli('login/providers')].some((pattern) => pattern.test(file));
}

export function needsOwnProcess(file) {
  return ownProcess.some((pattern) => pattern.test(file));
}

export function levelOf(file) {
  if (long.some((pattern) => pattern.test(file))) return 'long';
  if (slow.some((pattern) => pattern.test(file))) return 'slow';
  return integration.some((pattern) => pattern.test(file)) ? 'integration' : 'unit';
}
