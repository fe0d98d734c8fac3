// Assigns each built test file to a level. `npm run test:unit` runs `unit`, `npm test` adds `integration`, and `.ci/run` adds `slow`.

/** Tests that break whole clusters. They run one at a time. */
const chaos = [
  /^test\/dist\/chaos\/(?!tcp-proxy|losses)/,
  /^test\/dist\/compatibility\/(first-release|latest-release|protect-cluster|rolling-upgrade)\./,
];

/** Tests that take more than about 10 seconds, except those of core features. */
const slow = [
  ...chaos,
  /^examples\/dist\/chat\./,
  /^test\/dist\/(docs\/(shell-blocks|testing-page|geo-replication-page)|sim\/sim|conformance\/(alerts|cluster)|bench\/(bench|bare-pulsar))\./,
  /^test\/dist\/client\/(browser|connections|other-runtimes|table-view)\./,
  /^packages\/bookie\/dist\/(bookie-crash|garbage-crash)\./,
  /^packages\/broker\/dist\/(http\/console|interrupted-steps\.|(transactions|replication|scalable)\/simulation\.)/,
  /^packages\/broker\/dist\/(binary\/binary-front-end|websocket\/session-socket)\./,
  /^packages\/cli\/dist\/(broker-process|cluster-secret|encrypted-cluster|older-metadata|package)\./,
  /^packages\/cli\/dist\/(admin\/real-broker|cluster\/run-cluster|ledger\/ledger-commands|migrate\/(hand-over|migrate|sides)|shell\/shell-(live|repair))\./,
  /^packages\/metadata\/dist\/zookeeper-(ensemble|store)\./,
];

/** Tests that start processes, read global state or take several seconds. */
const integration = [
  /^(examples|packages\/cli)\//,
  /^test\/dist\/(?!scenarios\/)/,
  /^packages\/bookie\/dist\/(bookie-(real-disk|checkpoints|directories-crash|syncs)|garbage-life|repair-journals|shell\/damaged-logs)\./,
  /^packages\/broker\/dist\/(front-end\/(connection-limits|connection-memory|error-mapping|policy-limits|tls-listener)|start-front-end)\./,
  /^packages\/broker\/dist\/(audit\/protocols|binary\/(relay|scalable-sessions)|diagnosis\/replication-findings|compaction\/compacted-subscriptions|http\/(generated-calls|routes\/(problems|tenant-quotas)|who-may)|ownership\/paused-broker|routing\/(remote-partitions|topic-changes)|topic\/(admission|deletion-races))\./,
  /^packages\/broker\/dist\/managed-ledger\/(append\/payload-queue|cursors\/(ack-set|cursor-state-format)|offload\/objects\/folder-store)\./,
  /^packages\/broker\/dist\/replication\/(policies\/|(letter-filter|quotas|remote\/cluster-access|remote-(schemas|topics)|replicated-(messages|subscriptions)|topic-replication)\.)/,
  /^packages\/runtime\/dist\/(real\/|crc32c\.|sim\/event-queue\.)/,
];

/** Tests that inspect their process: its memory, its V8 flags or the modules that it has loaded. */
const ownProcess = [/\/(append\/payload-queue|cursors\/ack-set|front-end\/error-mapping|real\/heap-headroom)\.test\./];

export const levels = ['unit', 'integration', 'slow'];

export function runsAlone(file) {
  return chaos.some((pattern) => pattern.test(file));
}

export function needsOwnProcess(file) {
  return ownProcess.some((pattern) => pattern.test(file));
}

export function levelOf(file) {
  if (slow.some((pattern) => pattern.test(file))) return 'slow';
  return integration.some((pattern) => pattern.test(file)) ? 'integration' : 'unit';
}
