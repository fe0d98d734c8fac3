import { paths } from '@daybook/metadata';
import type { StateDeclaration } from './state-answers.ts';

/**
 * Everything that a topic stores beside its messages, and what each operation on a whole topic does with it. `state-answers.ts`
 * explains the answers, and the operations walk this table with the functions of `stored-state.ts`.
 */
export const stateKinds = {
  /* Messages and who has consumed them */

  /** Any cursor that is not of another kind, with its acknowledgements and notes. */
  subscriptions: {
    backup: 'copies',
    restore: 'merges',
    erasure: 'skips',
    fullDisk: 'waits',
    split: 'inherits',
    replication: 'crosses',
    reconciliation: 'recreates',
    inactivity: 'deletes',
  },
  /** A subscription's records of failed and extended jobs, and of the workers that may hold jobs. */
  attempts: {
    backup: 'converts',
    restore: 'replaces',
    erasure: 'rewrites',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The records of a subscription's cancelled jobs, or of a topic's cancelled dead letters. The property is the number of the last one. */
  cancellations: {
    cursorProperties: ['daybook.lastCancellation'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'crosses',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Whether a user token has used a subscription, and which roles have. */
  subscriptionUsers: {
    cursorProperties: ['daybook.user', 'daybook.roles'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'inherits',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** From where a subscription is due messages, and whether its filter is still open to change. */
  subscriptionStarts: {
    cursorProperties: ['daybook.dueAfter', 'daybook.awaitsFilter', 'daybook.filterTrial'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** A subscription's incarnation, its creation, its time without consumers, and how it stores batches. */
  subscriptionLives: {
    cursorProperties: ['daybook.subscriptionId', 'daybook.createdMs', 'daybook.createdBeforeLedger', 'daybook.unusedMs', 'daybook.storesAllBatches'],
    backup: 'omits',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Which of Pulsar's clients acknowledge by batch index, and which batches they have got without the acknowledged messages. */
  thinnedBatches: {
    cursorProperties: ['daybook.acksByIndex', 'daybook.thinnedUpTo', 'daybook.soughtEntry'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The names of a scalable topic's stream and checkpoint consumers. */
  consumerGroups: {
    records: [paths.allConsumerGroups],
    backup: 'omits',
    restore: 'keeps',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The messages that no subscription has been due yet. The retention rule decides how long they stay. */
  waiting: {
    cursor: '__waiting',
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'recreates',
    inactivity: 'deletes',
  },
  /** The messages that a narrower token withholds from a user's subscription, whose name follows the prefix. */
  withheld: {
    cursorPrefix: '__withheld-',
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'recreates',
    inactivity: 'deletes',
  },
  /** Until when old messages were unconsumed, and which ones nobody has received. The default retention counts from then. */
  releases: {
    logProperties: ['#waited', '#passed'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The ledgers in tiered storage. A backup has their messages like any others. */
  offloads: {
    records: [paths.offloadedLogs],
    backup: 'omits',
    restore: 'keeps',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'attaches',
    inactivity: 'deletes',
  },

  /* Dead letters */

  /** Holds each dead letter until it is consumed, redriven or deleted. The property says whether the namespace's expiry applies. */
  deadLetters: {
    cursor: '__dead_letters',
    cursorProperties: ['daybook.inheritedExpiry'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'waits',
    split: 'waits',
    replication: 'stays',
    reconciliation: 'recreates',
    inactivity: 'waits',
  },
  /** The topic takes dead letters beside other messages, so no user's pattern matches it. */
  mixedLetters: {
    logProperties: ['#hasLetters'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'inherits',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The dead-letter topics that a subscription has used. Each name follows the colon of a property. */
  letterTopics: {
    cursorProperties: ['daybook.letterTopic'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'inherits',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The position after which the log may have redriven jobs, as JSON. */
  redrivenJobs: {
    logProperties: ['#redriven'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** A running redrive, and the messages that are on their way to another topic. Without it, they stay unacknowledged. */
  moves: {
    cursorProperties: ['daybook.redriven', 'daybook.letter'],
    records: [paths.redrives],
    backup: 'omits',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },

  /* Recognising repeats */

  /** The highest sequence id of each producer, while deduplication is enabled. */
  sequenceIds: {
    cursor: 'pulsar.dedup',
    isSnapshot: true,
    backup: 'converts',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'passes when full',
    split: 'waits',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'waits',
  },
  /** Hashes of the idempotency keys within their window, with the ids of their messages. */
  idempotencyKeys: {
    cursor: '__idempotency_keys',
    isSnapshot: true,
    sideLog: 'keys',
    backup: 'converts',
    restore: 'replays',
    erasure: 'skips',
    fullDisk: 'passes when full',
    split: 'waits',
    replication: 'stays',
    reconciliation: 'replays',
    inactivity: 'waits',
  },
  /** The entries of named WebSocket producers, for their resends. Without it, the end of the log is read. */
  sends: {
    cursor: '__sends',
    isSnapshot: true,
    sideLog: 'sends',
    backup: 'omits',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'passes',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** How far the replicators of other clusters have got. */
  sourcePositions: {
    cursor: '__source_positions',
    isSnapshot: true,
    backup: 'omits',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'passes when full',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },

  /* Compaction and the index */

  /** The topic is compacted although no policy says so, or has no view yet. */
  compaction: {
    logProperties: ['#compactionWanted'],
    backup: 'converts',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'inherits',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'keeps',
  },
  /** One slot is read while the next is written. The entries after the cursor's mark are still to be compacted. */
  compactedView: {
    cursor: '__compaction',
    logProperties: ['#compaction'],
    sideLog: 'compacted',
    sideLogSlots: ['=0', '=1'],
    backup: 'converts',
    restore: 'replaces',
    erasure: 'rewrites',
    fullDisk: 'waits',
    split: 'waits',
    replication: 'stays',
    reconciliation: 'attaches',
    inactivity: 'deletes',
  },
  /** How far a subscription has read the compacted view. */
  viewPositions: {
    cursorProperties: ['daybook.keepsTrimmed', 'daybook.baselineLedger', 'daybook.baselineEntry', 'daybook.readsCompacted'],
    backup: 'converts',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Where the keys and properties of messages are. It is built again when it is missing. */
  keyIndex: {
    logProperties: ['#index'],
    sideLog: 'index',
    backup: 'omits',
    restore: 'replaces',
    erasure: 'rewrites',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },

  /* Transactions */

  /** What open and aborted transactions have done on the topic, or a coordinator's decisions and the count of its owners. */
  transactions: {
    logProperties: ['#transactions', '#coordinatorEpoch'],
    sideLog: 'transactions',
    backup: 'converts',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'waits',
    replication: 'stays',
    reconciliation: 'attaches',
    inactivity: 'waits',
  },

  /* Geo-replication */

  /** A cursor for each remote cluster, which has the first of these properties. A restored one draws a new incarnation. */
  replicators: {
    cursorProperties: [
      'daybook.incarnation',
      'daybook.sentLedger',
      'daybook.refusedLedger',
      'daybook.refusedEntry',
      'daybook.startLedger',
      'daybook.startEntry',
      'daybook.withheldLedger',
      'daybook.withheldEntry',
    ],
    records: [paths.replicatedTopics],
    backup: 'converts',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'waits',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'recreates',
    inactivity: 'waits',
  },
  /** A subscription is replicated, and its generation. The log has the generations of deleted ones. */
  replicatedSubscriptions: {
    cursorProperties: ['pulsar.replicated.subscription', 'daybook.replicated.generation'],
    logProperties: ['#deletedSubscriptions'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'inherits',
    replication: 'crosses',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Whether this cluster leads a replicated subscription, and which positions of the others it accepts. */
  replicationRoles: {
    cursorProperties: ['daybook.replicated.leads', 'daybook.replicated.copyOf', 'daybook.replicated.rewound'],
    backup: 'omits',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The last cancellation that each remote cluster has confirmed. Without it, all are sent again. */
  crossedCancellations: {
    cursorProperties: ['daybook.crossedCancellation'],
    backup: 'omits',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Which positions of the clusters correspond to each other. */
  replicationSnapshots: {
    sideLog: 'snapshots',
    backup: 'omits',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Global policies on their way to other clusters, and the last ones from a remote Pulsar. */
  policyChanges: {
    records: [paths.policyChanges, paths.receivedPolicies],
    backup: 'omits',
    restore: 'keeps',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'crosses',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },

  /** Names a log or a partitioned topic while it is being deleted, so that another broker can finish that. */
  deletionNotes: {
    records: [paths.deletedLogs],
    backup: 'omits',
    restore: 'keeps',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },

  /* The topic itself */

  /** The partitions or segments, with the policies and properties that they share. */
  shape: {
    records: [paths.allPartitionedTopics],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'crosses',
    reconciliation: 'attaches',
    inactivity: 'deletes',
  },
  schemas: {
    records: [paths.allSchemas],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'crosses',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** A log's own policies as JSON, and for a partition the revision of its topic's policies at which each was set. */
  policies: {
    logProperties: ['#policies', '#policyRevisions'],
    backup: 'converts',
    restore: 'merges',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Any property of the log that is not of another kind. */
  userProperties: {
    backup: 'copies',
    restore: 'merges',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'keeps',
  },
  /** The roles that may use the topic. While these are few, they are in the namespace's record. */
  grants: {
    records: [paths.allGrantShards],
    backup: 'converts',
    restore: 'merges',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'attaches',
    inactivity: 'keeps',
  },
  revokedUsers: {
    records: [paths.allRevokedUsers],
    backup: 'copies',
    restore: 'merges',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'attaches',
    inactivity: 'deletes',
  },
  /** A request has created the topic by name; the only role that has published, if it began with exclusive access. */
  creator: {
    logProperties: ['#named', '#soleRole'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** How often a producer has taken exclusive access, counted from 0. Pulsar uses the same name. */
  producerEpoch: {
    logProperties: ['pulsar.topic.epoch'],
    backup: 'copies',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'inherits',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The creation time in ms since 1970, and what tells a plain topic from earlier and later ones of its name. */
  identity: {
    logProperties: ['#created', '#incarnation'],
    backup: 'omits',
    restore: 'keeps',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** The logs whose messages a restore has brought, so that their readers' positions stay valid. */
  sources: {
    logProperties: ['#restoredFrom'],
    backup: 'converts',
    restore: 'replaces',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
  /** Leases that stop trimming, as JSON. */
  holds: {
    logProperties: ['#holds'],
    backup: 'omits',
    restore: 'keeps',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'waits',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'waits',
  },
  /** The restore or import that writes to the topic now, and the id of the last one. */
  loads: {
    logProperties: ['#loading', '#loaded'],
    backup: 'omits',
    restore: 'keeps',
    erasure: 'skips',
    fullDisk: 'ignores',
    split: 'leaves',
    replication: 'stays',
    reconciliation: 'reverts',
    inactivity: 'deletes',
  },
} as const satisfies Record<string, StateDeclaration>;
