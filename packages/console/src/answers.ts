/** What the broker answers, as far as this page reads it. */
export interface Settings {
  clusterName: string;
  version: string;
  brokerId: string;
  isReadOnly: boolean;
  access: Access;
}

export interface Access {
  role?: string;
  /** Everyone is one where authorization is disabled. */
  isSuperuser: boolean;
  /** The tenants of which any other role is an admin. */
  tenants: string[];
}

export interface TopicRights {
  mayProduce: boolean;
  mayConsume: boolean;
  isAdmin: boolean;
}

export interface NamespaceSums {
  dimensions: { namespace: string };
  metrics: Record<string, number>;
}

export interface Bookie {
  bookieId: string;
  state: 'writable' | 'read-only' | 'down' | 'leaving' | 'left';
  address: string;
  totalBytes?: number;
  freeBytes?: number;
  ledgersLeft?: number;
  remainingMs?: number;
  heldUpBy?: string;
}

export interface ClusterStats {
  clusterName: string;
  version: string;
  atMs: number;
  brokers: { brokerId: string; isLeader: boolean; namespaces?: NamespaceSums[] }[];
  bookies: Bookie[];
  ledgersMissingCopies: number;
}

export interface TopicRows {
  total: number;
  columns: string[];
  rows: (string | number | null)[][];
  silent: string[];
}

export interface ConsumerStats {
  consumerName: string;
  address: string;
  connectedSince: string;
  msgRateOut: number;
  msgThroughputOut: number;
  msgRateRedeliver: number;
  unackedMessages: number;
  availablePermits: number;
  blockedConsumerOnUnackedMsgs: boolean;
}

export interface SubscriptionStats {
  type: string;
  msgBacklog: number;
  backlogMessages: number;
  backlogSize: number;
  earliestMsgPublishTimeInBacklog?: number;
  unackedMessages: number;
  msgDelayed: number;
  msgRateOut: number;
  msgRateExpired: number;
  isDurable: boolean;
  isReplicated?: boolean;
  keySharedMode?: string;
  nonContiguousDeletedMessagesRanges: number;
  consumers: ConsumerStats[];
}

export interface ReplicationStats {
  msgRateIn: number;
  msgRateOut: number;
  /** Present while the remote cluster's replicator is connected. */
  inboundConnectedSince?: string;
}

export interface TopicStats {
  msgRateIn: number;
  msgThroughputIn: number;
  msgRateOut: number;
  msgThroughputOut: number;
  msgInCounter: number;
  averageMsgSize: number;
  storageSize: number;
  backlogSize: number;
  oldestBacklogMessageAgeSeconds: number;
  publishers: { producerName: string; address: string; connectedSince: string; msgRateIn: number; msgThroughputIn: number; averageMsgSize: number }[];
  subscriptions: Record<string, SubscriptionStats>;
  /** By remote cluster. */
  replication?: Record<string, ReplicationStats>;
  ownerBroker: string;
  /** Present for a partitioned topic, whose other figures are totals. */
  partitions?: Record<string, TopicStats>;
}

export interface OffloadStatus {
  status: 'NOT_RUN' | 'RUNNING' | 'SUCCESS' | 'ERROR';
  bookieBytes: number;
  offloadedBytes: number;
  pendingBytes: number;
}

export interface LedgerInfo {
  ledgerId: number;
  entries: number;
  size: number;
  underReplicated?: boolean;
  offloaded?: boolean;
  /** Its record, as BookKeeper prints it. */
  metadata?: string;
}

export interface CursorInfo {
  markDeletePosition: string;
  readPosition: string;
  individuallyDeletedMessages: string;
}

export interface InternalStats {
  numberOfEntries: number;
  totalSize: number;
  lastConfirmedEntry: string;
  state: string;
  ledgers: LedgerInfo[];
  cursors: Record<string, CursorInfo>;
}

export interface Reason {
  code: string;
  text: string;
  wayOut?: string;
  /** Of a backlog quota. Its limit is in bytes or seconds. */
  quotaType?: 'destination_storage' | 'message_age';
  limit?: number;
  /** Of the reason `all-delivered`. */
  heldCount?: number;
}

/** Worst first. */
export const replicatorStates = ['paused', 'disconnected', 'waiting', 'connecting', 'replicating', 'caught-up'] as const;

export interface ReplicatorExplanation {
  state: (typeof replicatorStates)[number];
  /** In entries. */
  backlog: number;
  oldestAgeMs?: number;
  reasons: Reason[];
}

export interface TopicExplanation {
  broker: string;
  publishing?: Reason[];
  subscriptions?: Record<string, { backlog: number; reasons: Reason[] }>;
  replication?: Record<string, ReplicatorExplanation>;
  ledger?: { ledgerId: number; reasons: Reason[] };
  /** When the topic's broker does not answer. */
  reasons?: Reason[];
}

export interface ExplainedPolicy {
  name: string;
  value?: unknown;
  from?: 'topic' | 'namespace' | 'broker';
  topic?: unknown;
  namespace?: unknown;
  broker?: unknown;
  /** Only if the topic has a global policy. */
  scopes?: { local?: unknown; global: unknown };
  /** The topic holds dead letters, so it ignores what its namespace and broker say. */
  isExempt?: boolean;
  settings: string[];
  accepts?: string;
  /** The fields of a value that is an object. One without a default is optional. */
  parts?: Record<string, { accepts: string; default?: unknown }>;
  isObeyed: boolean;
  /** Why the cluster does not or cannot obey it. */
  obstacle?: string;
  /** The values that partitions have instead, by partition number. Null if the partitions have not answered. */
  partitions?: Record<string, unknown> | null;
  /** Only superusers may change it. */
  isPlacement?: boolean;
}

export type ListedJobState = 'running' | 'retrying' | 'waiting' | 'delayed' | 'dead' | 'cancelled';
export type JobState = ListedJobState | 'finished';

export interface Job {
  id: string;
  key?: string;
  state: JobState;
  failures?: number;
  reason?: string;
  publishTime: string;
  time?: string;
  consumer?: string;
  /** The start of the payload, in one of these two. */
  text?: string;
  base64?: string;
  size?: number;
}

export interface JobDetails extends Omit<Job, 'publishTime'> {
  /** Absent if the job's message is no longer stored. */
  publishTime?: string;
  properties?: Record<string, string>;
  deadLetterTopic?: string;
}

export interface JobList {
  /** It lacks `dead` for a role that may not read the dead letters. */
  counts: Partial<Record<ListedJobState, number>>;
  /** The states that may have more jobs than were counted. */
  lowerBounds: ListedJobState[];
  jobs: Job[];
  next?: string;
}
