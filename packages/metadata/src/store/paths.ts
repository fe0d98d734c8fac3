import { type BookieId, formDecode, formEncode, type TopicName } from '@daybook/proto';
import { metadataErrors } from './errors.ts';

/**
 * The only file that spells a key. Ledgers, bookies and repair lie where BookKeeper has them, topics, policies and brokers where Pulsar has them; what is
 * ours alone lies below `/daybook`. The picture is docs/internals/metadata-layout.md.
 *
 * Names come in two kinds. Tenants, namespaces, clusters, brokers and bookies are made of `A-Z a-z 0-9 _ - = : .` and stay as they are; whatever else is in one
 * is percent-encoded. Topics, cursors and other free names are form-encoded as Java's URLEncoder does (a space is `+`). Either way a name is one part.
 */
export const paths = {
  ledgers: '/ledgers',
  layout: '/ledgers/LAYOUT',
  instanceId: '/ledgers/INSTANCEID',
  /** The instance id of the BookKeeper cluster that holds the brokers' ledgers, if its metadata is elsewhere. */
  ledgersInstanceId: '/daybook/ledgers-instance-id',
  ledgerOwnerId: '/daybook/ledger-owner-id',
  /** Parent of the ephemeral keys of writable bookies, and of `readonly`. */
  availableBookies: '/ledgers/available',
  readOnlyBookies: '/ledgers/available/readonly',
  availableBookie: (id: BookieId) => `/ledgers/available/${namePart(id)}`,
  readOnlyBookie: (id: BookieId) => `/ledgers/available/readonly/${namePart(id)}`,
  cookies: '/ledgers/cookies',
  cookie: (id: BookieId) => `/ledgers/cookies/${namePart(id)}`,
  /** Sequential: the number is the ledger id. */
  ledgerIds: '/ledgers/idgen/ID-',
  longLedgerIds: '/ledgers/idgen-long',
  longLedgerIdsFrom: (highBits: number) => `/ledgers/idgen-long/HOB-${String(highBits).padStart(10, '0')}`,
  ledger: ledgerPath,
  /** Pulsar's: which bookie stands in which rack. */
  bookieRacks: '/bookies',
  underreplicationLayout: '/ledgers/underreplication/LAYOUT',
  underreplicatedLedgers: '/ledgers/underreplication/ledgers',
  underreplicatedLedger: underreplicatedLedgerPath,
  replicationLocks: '/ledgers/underreplication/locks',
  replicationLock: (id: number | bigint) => `/ledgers/underreplication/locks/urL${digits(id, 10)}`,
  /** The election as BookKeeper's tools look at it: the lowest vote leads, and its parent names the leader. */
  auditorElection: { leader: '/ledgers/underreplication/auditorelection/V_0000000000', term: '/ledgers/underreplication/auditorelection' },
  auditorVote: (name: string) => `/ledgers/underreplication/auditorelection/${namePart(name)}`,
  autoRecoveryDisabled: '/ledgers/underreplication/disable',
  lostBookieRecoveryDelay: '/ledgers/underreplication/lostBookieRecoveryDelay',
  /** The delay as the configuration of a process said it last. */
  configuredRecoveryDelay: '/daybook/configured-recovery-delay',
  checkAllLedgersTime: '/ledgers/underreplication/checkallledgersctime',
  placementCheckTime: '/ledgers/underreplication/placementpolicycheckctime',
  replicasCheckTime: '/ledgers/underreplication/replicascheckctime',
  /** Children: bookies that leave the cluster, or have left. */
  departures: '/daybook/departures',
  /** Old ledgers move to bookies that have less. */
  rebalancing: '/daybook/rebalancing',
  /** The latest request of `daybook admin erase`, each bookie's report on it, and when the brokers last swept their topics unasked. */
  erasureRequest: '/daybook/erasure/request',
  erasureReport: (id: BookieId) => `/daybook/erasure/reports/${namePart(id)}`,
  erasureSweep: '/daybook/erasure/sweep',
  /** Zones of bookies, crowded bookies and misplaced ledgers. */
  nearlyFullBookies: '/daybook/nearly-full-bookies',
  nearlyFullBookie: (id: BookieId) => `/daybook/nearly-full-bookies/${namePart(id)}`,
  placementFacts: '/daybook/placement',
  bookieScaling: '/daybook/bookie-scaling',
  /** By which brokers know each other. */
  brokerKey: '/daybook/broker-key',
  /** The lowest feature level that a broker needs to start. */
  minimumFeatureLevel: '/daybook/minimum-feature-level',
  /** Whether ZooKeeper's tree is closed, and why not. Children of `accessMembers`, ephemeral: the sessions of the cluster's members. */
  accessState: '/daybook/access/state',
  accessMembers: '/daybook/access/members',
  revokedTokens: '/daybook/revoked-tokens',
  /** Children: the tenants that have revoked a user, and the shards `TENANT#N` of their users' revoked topics. */
  allRevokedUsers: '/daybook/revoked-users',
  revokedUsers: (tenant: string) => `/daybook/revoked-users/${freePart(tenant)}`,
  /** Children: the ledgers that hold a copy of the revoked tokens, or of a tenant's revocations. */
  revocationCopies: '/daybook/revocation-copies',
  /** Release 0.1.0 marked leaving bookies here. `Departures` migrates the marks. */
  drainingBookies: '/daybook/draining-bookies',
  drainingBookie: (id: BookieId) => `/daybook/draining-bookies/${namePart(id)}`,
  departure: (id: BookieId) => `/daybook/departures/${namePart(id)}`,

  /** Detection of older metadata: see rollback.ts. */
  rollback: {
    root: '/daybook/rollback',
    marker: '/daybook/rollback/marker',
    /** Ephemeral: held during a reconciliation. */
    lock: '/daybook/rollback/lock',
    /** Left by a reconciliation: automatic deletion waits for an operator. */
    hold: '/daybook/rollback/hold',
    /** Children: what an interrupted reconciliation had decided. */
    decisions: '/daybook/rollback/decisions',
    rollCall: '/daybook/rollback/roll-call',
    allProgress: '/daybook/rollback/progress',
    progress: (id: BookieId) => `/daybook/rollback/progress/${namePart(id)}`,
    report: (id: BookieId) => `/daybook/rollback/reports/${namePart(id)}`,
  },

  managedLedgers: '/managed-ledgers',
  /** Children: topics, encoded. */
  topicsOfNamespace: (namespaceName: string, domain: TopicName['domain'] = 'persistent') =>
    `/managed-ledgers/${namespacePart(namespaceName)}/${domain}`,
  /** By topic, or by a log's name as `managedLedgerName` of proto makes it (encoded already). Children: cursors. */
  managedLedger: (name: TopicName | string) => (typeof name === 'string' ? `/managed-ledgers/${name}` : `/managed-ledgers/${topicPart(name)}`),
  cursor: (name: TopicName | string, cursor: string) => `${paths.managedLedger(name)}/${freePart(cursor)}`,
  /** Beside the cursors, with a name that none of them has: ledgers that the log's own record has no room for. */
  olderLedgers: (log: string, { first, last }: { first: number; last: number }) => `/managed-ledgers/${log}/=ledgers-${first}-${last}`,
  /** Also beside them: a page of a state that a cursor could not write to a ledger. */
  cursorPage: (log: string, cursor: string, id: string, index: number) => `/managed-ledgers/${log}/=page=${id}=${index}=${freePart(cursor)}`,
  /** Children: logs (by their names) that somebody began to delete. */
  deletedLogs: '/daybook/deleted-logs',
  deletedLog: (log: string) => `/daybook/deleted-logs/${freePart(log)}`,
  /** Children: logs with objects in tiered storage. Apart from the logs' own records, because objects can outlast a deleted log. */
  offloadedLogs: '/daybook/offloaded',
  offloadedLog: (log: string) => `/daybook/offloaded/${freePart(log)}`,
  offloadRecord: (log: string, id: string) => `/daybook/offloaded/${freePart(log)}/${id}`,
  /** Identifies the bucket or folder of tiered storage. */
  offloadTarget: '/daybook/offload-target',

  clusters: '/admin/clusters',
  cluster: (name: string) => `/admin/clusters/${namePart(name)}`,
  /** Children: records by name, as {@link record} names them. */
  failureDomains: (cluster: string) => `/admin/clusters/${namePart(cluster)}/failureDomain`,
  isolationRules: (cluster: string) => `/admin/clusters/${namePart(cluster)}/isolation`,
  resourceGroups: '/admin/resourcegroups',
  resourceQuotas: '/daybook/resource-quotas',
  /** Children: the tenants that have quotas. */
  tenantQuotas: '/daybook/tenant-quotas',
  tenantQuota: (tenant: string) => `/daybook/tenant-quotas/${freePart(tenant)}`,
  /** Children, ephemeral: each broker's part of those tenants' usage. */
  tenantUsage: '/daybook/tenant-usage',
  /** Children, ephemeral: the lock and the last count of a count limit. */
  limitLocks: '/daybook/limit-locks',
  limitCounts: '/daybook/limit-counts',
  /** Settings that were changed for all brokers while they ran. */
  brokerSettings: '/admin/configuration',
  /** What each broker has to do, and where bundles are served in spite of their hash. */
  brokerLoads: '/daybook/broker-loads',
  bundlePlaces: '/daybook/bundle-places',
  redrives: '/daybook/redrives',
  /** Children: the shards of the grants on a namespace's topics. */
  allGrantShards: '/daybook/topic-grants',
  grantShards: (namespaceName: string) => `/daybook/topic-grants/${freePart(namespaceName)}`,
  grantShard: (namespaceName: string, id: string, shard: number) => `/daybook/topic-grants/${freePart(namespaceName)}/${id}-${shard}`,
  /** Children: namespaces; their children: the topics that have replicators. */
  replicatedTopics: '/daybook/replicated-topics',
  /** Children: changes of global topic policies that a cluster has yet to get. */
  policyChanges: '/daybook/policy-changes',
  /** Children: the global policies of a topic, as a remote Pulsar last sent them. */
  receivedPolicies: '/daybook/received-policies',
  /** The id of the backup that is being restored. */
  restore: '/daybook/restore',
  /** The cluster's id in its backups, and its last backup. */
  backups: '/daybook/backups',
  /** The plan and progress of `daybook migrate`, by source cluster. */
  migrations: '/daybook/migrations',
  antiAffinity: '/daybook/anti-affinity',
  record: (parent: string, name: string) => `${parent}/${freePart(name)}`,
  /** Children: tenants; their children: namespaces. */
  tenants: '/admin/policies',
  tenant: (tenant: string) => `/admin/policies/${namePart(tenant)}`,
  namespace: (namespaceName: string) => `/admin/policies/${namespacePart(namespaceName)}`,
  /** Keys that are there for what lies below them alone, the lowest first: they go with the namespace. */
  parentsOfNamespace: (namespaceName: string): string[] => {
    const part = namespacePart(namespaceName);
    const sideLogs = ['compacted', 'transactions', 'snapshots', 'index', 'keys', 'sends'].map((kind) => `/managed-ledgers/${part}/${kind}`);
    const domains = ['/admin/partitioned-topics', '/managed-ledgers'].flatMap((root) => [
      `${root}/${part}/persistent`,
      `${root}/${part}/non-persistent`,
      `${root}/${part}`,
    ]);
    return [`/admin/local-policies/${part}`, ...sideLogs, ...domains, `/namespace/${part}`, `/schemas/${part}`, paths.leases(namespaceName)];
  },
  parentsOfTenant: (tenant: string) =>
    ['/admin/local-policies', '/admin/partitioned-topics', '/managed-ledgers', '/namespace', '/schemas'].map((root) => `${root}/${namePart(tenant)}`),
  allPartitionedTopics: '/admin/partitioned-topics',
  partitionedTopics: (namespaceName: string, domain: TopicName['domain'] = 'persistent') =>
    `/admin/partitioned-topics/${namespacePart(namespaceName)}/${domain}`,
  /** The names of a topic's stream and checkpoint consumers. */
  consumerGroups: (topic: TopicName) => `/daybook/consumer-groups/${formEncode(topic.full)}`,
  partitionedTopic: (topic: TopicName) => `/admin/partitioned-topics/${topicPart(topic)}`,
  allConsumerGroups: '/daybook/consumer-groups',
  allSchemas: '/schemas',
  /** Children: topics, encoded. */
  schemasOfNamespace: (namespaceName: string) => `/schemas/${namespacePart(namespaceName)}`,
  /** Children: versions. */
  schema: (topic: TopicName) => `/schemas/${namePart(topic.tenant)}/${namePart(topic.namespace)}/${freePart(topic.local)}`,
  schemaVersion: (topic: TopicName, version: number) => `${paths.schema(topic)}/${digits(version, 10)}`,

  brokers: '/loadbalance/brokers',
  /** Ephemeral: a broker that is up. Children are read as ids, so the brackets of an IPv6 address are not encoded. */
  broker: (brokerId: string) => `/loadbalance/brokers/${namePart(brokerId).replace(/^%5B(.*)%5D/, '[$1]')}`,
  brokerElection: { leader: '/loadbalance/leader', term: '/loadbalance/leader-term' },
  /** Ephemeral: whoever has it serves the topics of the bundle (`0x40000000_0x80000000`). */
  bundleOwner: (namespaceName: string, bundle: string) => `/namespace/${namespacePart(namespaceName)}/${namePart(bundle)}`,
  /** Children, ephemeral: held while a dead broker's key of that name is replaced. */
  takeoverLocks: '/daybook/takeover-locks',
  /** Children, ephemeral: the leases on a namespace's bundles, each named by its range and a unique id. */
  leases: (namespaceName: string) => `/daybook/leases/${freePart(namespaceName)}`,
  /** Exists as long as the record with this incarnation id. Writes to that record require it. */
  incarnation: (id: string) => `/daybook/incarnations/${freePart(id)}`,
  /** Children: the plans of unfinished operations on partitioned topics, by operation id. */
  operations: '/daybook/operations',
  operation: (id: string) => `/daybook/operations/${freePart(id)}`,
  /** Children: bundles that somebody owns. */
  bundleOwners: (namespaceName: string) => `/namespace/${namespacePart(namespaceName)}`,

  /** Children: named logs. Below one, DistributedLog's keys of a stream without partitions; the value of `segments` names those in progress. */
  logs: '/daybook/logs',
  log: (name: string) => {
    const root = `/daybook/logs/${freePart(name)}/<default>`;
    return {
      parent: `/daybook/logs/${freePart(name)}`,
      root,
      segments: `${root}/ledgers`,
      completedSegment: (sequence: number) => `${root}/ledgers/logrecs_${digits(sequence, 18)}`,
      lock: `${root}/lock`,
      /** Ephemeral and sequential: the lowest number has the lock. */
      lockMember: (owner: string, session: string) => `${root}/lock/member_${freePart(owner)}_s${session}_`,
    };
  },
  /** A journal of edit-log segments, with the keys of the name node's BookKeeper journal. */
  journal: (name: string) => {
    const root = `/daybook/journals/${freePart(name)}`;
    return {
      root,
      version: `${root}/version`,
      maxTxId: `${root}/maxtxid`,
      currentInProgress: `${root}/CurrentInprogress`,
      segments: `${root}/ledgers`,
      inProgress: (firstTxId: number) => `${root}/ledgers/inprogress_${firstTxId.toString(16)}`,
      finalized: (firstTxId: number, lastTxId: number) => `${root}/ledgers/edits_${digits(firstTxId, 18)}_${digits(lastTxId, 18)}`,
    };
  },
  /** Children: blobs that are complete. */
  blobs: '/daybook/blobs/objects',
  blob: (name: string) => `/daybook/blobs/objects/${freePart(name)}`,
  /** Children: blobs on their way in or out. */
  blobUploads: '/daybook/blobs/uploads',
  blobUpload: (uploadId: string) => `/daybook/blobs/uploads/${namePart(uploadId)}`,

  /** Any other election, by a name of ours. */
  election: (name: string) => ({ leader: `/daybook/elections/${freePart(name)}/leader`, term: `/daybook/elections/${freePart(name)}/term` }),
} as const;

/** The first part of every key. */
export const topLevelNames: readonly string[] = ['admin', 'bookies', 'daybook', 'ledgers', 'loadbalance', 'managed-ledgers', 'namespace', 'schemas'];

/** The second part of every key below `/admin`. */
export const adminNames: readonly string[] = ['clusters', 'configuration', 'local-policies', 'partitioned-topics', 'policies', 'resourcegroups'];

/** Ids below this lie in the 2-4-4 tree. */
const longIdsFrom = 2_147_483_647n;
const idMax = 9_223_372_036_854_775_807n;

/** `/ledgers/00/0000/L0123`, from 2^31-1 on `/ledgers/000/0000/0021/4748/L3647`. */
function ledgerPath(id: number | bigint): string {
  if (BigInt(id) < longIdsFrom) {
    const text = digits(id, 10);
    return `/ledgers/${text.slice(0, 2)}/${text.slice(2, 6)}/L${text.slice(6)}`;
  }
  const text = digits(id, 19);
  return `/ledgers/${text.slice(0, 3)}/${text.slice(3, 7)}/${text.slice(7, 11)}/${text.slice(11, 15)}/L${text.slice(15)}`;
}

const shortLedger = /^\/ledgers\/(\d{2})\/(\d{4})\/L(\d{4})$/;
const longLedger = /^\/ledgers\/(\d{3})\/(\d{4})\/(\d{4})\/(\d{4})\/L(\d{4})$/;

/** The reverse of `paths.ledger`; undefined for every path that it does not make. */
export function ledgerIdOfPath(path: string): bigint | undefined {
  const match = shortLedger.exec(path) ?? longLedger.exec(path);
  if (match === null) return undefined;
  const id = BigInt(match.slice(1).join(''));
  return id <= idMax && ledgerPath(id) === path ? id : undefined;
}

/** `.../ledgers/0000/0000/0000/007b/urL0000000123`: the four 16-bit groups in hex. */
function underreplicatedLedgerPath(id: number | bigint): string {
  const hex = BigInt(id).toString(16).padStart(16, '0');
  return `/ledgers/underreplication/ledgers/${hex.slice(0, 4)}/${hex.slice(4, 8)}/${hex.slice(8, 12)}/${hex.slice(12)}/urL${digits(id, 10)}`;
}

/** The ledger id in the name of a mark or lock of repair (`urL0000000123`); undefined when it is none. */
export function ledgerIdOfRepairPart(part: string): bigint | undefined {
  const match = /^urL(\d{10,19})$/.exec(part);
  const id = match === null ? undefined : BigInt(match[1] as string);
  return id !== undefined && id <= idMax && part === `urL${digits(id, 10)}` ? id : undefined;
}

/** The number that a sequential put at `prefix` got; undefined when the store's counter (31 bits) ran over. */
export function sequenceOfPath(path: string, prefix: string): number | undefined {
  const number = path.slice(prefix.length);
  return path.startsWith(prefix) && /^\d{10}$/.test(number) && Number(number) <= 0x7fff_ffff ? Number(number) : undefined;
}

/** The sequence number of a child of a log's segments; undefined when it is none of a completed segment. */
export function segmentSequenceOfPart(part: string): number | undefined {
  const match = /^logrecs_(\d{18})$/.exec(part);
  return match === null ? undefined : Number(match[1]);
}

/** The name behind a free part: a topic's local name, a cursor. Undefined when the part is not one that we make. */
export function nameOfPart(part: string): string | undefined {
  const name = formDecode(part);
  return name !== undefined && wellFormed(name) && freePart(name) === part ? name : undefined;
}

/** Whether a child of a log is a cursor's record, and neither a list of older ledgers nor a page. */
export function isCursorPart(part: string): boolean {
  return !/^=ledgers-\d+-\d+$/.test(part) && cursorOfPagePart(part) === undefined;
}

/** The cursor whose page a child of a log is; undefined for any other child. */
export function cursorOfPagePart(part: string): string | undefined {
  const cursor = /^=page=[\w-]+=\d+=(.+)$/.exec(part)?.[1];
  return cursor && nameOfPart(cursor);
}

function digits(id: number | bigint, count: number): string {
  return String(id).padStart(count, '0');
}

function topicPart(topic: TopicName): string {
  return `${namePart(topic.tenant)}/${namePart(topic.namespace)}/${topic.domain}/${freePart(topic.local)}`;
}

function namespacePart(namespaceName: string): string {
  const [tenant, namespace, ...rest] = namespaceName.split('/');
  if (tenant === undefined || namespace === undefined || rest.length > 0)
    throw metadataErrors.BAD_PATH(namespaceName, 'a namespace is tenant/namespace');
  return `${namePart(tenant)}/${namePart(namespace)}`;
}

function freePart(name: string): string {
  if (!wellFormed(name)) throw metadataErrors.BAD_PATH(name, 'it is not valid Unicode');
  return withoutDots(formEncode(name));
}

function namePart(name: string): string {
  if (!wellFormed(name)) throw metadataErrors.BAD_PATH(name, 'it is not valid Unicode');
  return withoutDots(name.replace(/[^\w\-=:.]/gu, (character) => encodeURIComponent(character).replace(/[!'()*~]/g, hexEscape)));
}

/** An empty name and the two that mean a place in a path cannot stand for themselves. */
function withoutDots(part: string): string {
  if (part === '') throw metadataErrors.BAD_PATH(part, 'a name is empty');
  return part === '.' || part === '..' ? part.replaceAll('.', '%2E') : part;
}

function hexEscape(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase()}`;
}

/** Half a surrogate pair cannot be encoded. */
function wellFormed(text: string): boolean {
  return !/\p{Surrogate}/u.test(text);
}
