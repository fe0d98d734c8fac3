import type { Watch } from '@daybook/metadata';
import type { Command, CommandType, KeyValue, TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { AuditTarget } from '../../common/contract/audit.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { MigrationTarget } from '../../common/contract/cluster-migration.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Identity, Rule, Target } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { FrameSocket } from '../../common/sockets/frame-socket.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import type { ClientConnections } from '../shared/client-connections.ts';
import type { Forwarder } from '../shared/forward.ts';
import type { BrokerAddresses } from './broker-addresses.ts';
import type { RelayPaths } from './relay-paths.ts';

/** What all connections of the binary front end share. */
export interface BinaryParts extends Pick<BrokerContext, 'clock' | 'random' | 'logger'> {
  readonly broker: BrokerApi;
  readonly forwarder: Forwarder;
  readonly clients: ClientConnections;
  readonly addresses: BrokerAddresses;
  readonly relayPaths: RelayPaths;
  readonly messageBytesMax: number;
  /** The connection that holds each producer name or exclusive place. */
  readonly holders: Map<string, Peer>;
}

/** An authenticated connection, as its producers, consumers and requests see it. */
export interface Peer {
  readonly parts: BinaryParts;
  readonly socket: FrameSocket;
  readonly identity: Identity;
  readonly caller: Caller;
  readonly protocolVersion: number;
  /** Feature flag 6: the receipts of its replicators name source positions. */
  readonly expectsSourcePositions: boolean;
  /** Set by an authorised replicator, whose entries may have all the metadata that their origin allowed. */
  hasReplicator: boolean;
  send<T extends CommandType>(type: T, command: Command<T>): void;
  /** Pings the client, and closes the connection unless it responds within five seconds. */
  isAlive(): Promise<boolean>;
  /** Resolves when the client has handled everything that was sent so far, or after a second. */
  caughtUp(): Promise<void>;
  /** Closes the connection after the receipts of its sends. */
  disconnect(): void;
}

/** The request id of commands that the broker sends by itself. */
export const noRequest = -1n;

/** Makes the client reconnect this producer or consumer to another cluster. False if the client is too old for that. */
export function sendMigrated(peer: Peer, resourceType: 'Producer' | 'Consumer', resourceId: bigint, target: MigrationTarget): boolean {
  if (peer.protocolVersion < 20) return false;
  peer.send('TOPIC_MIGRATED', { resourceId, resourceType, ...target });
  return true;
}

export function callerWith({ caller }: Peer, metadata: readonly KeyValue[] = []): Caller {
  return { ...caller, metadata: recordOf(metadata) };
}

export function recordOf(pairs: readonly KeyValue[] = []): Record<string, string> {
  return Object.fromEntries(pairs.map(({ key, value }) => [key, value]));
}

/** Records an error of this client in the audit log, if it is a refusal. */
export function auditRefusal({ parts, caller }: Peer, action: string, error: unknown, target: AuditTarget = {}): void {
  parts.broker.gate.audit.refused({ caller, action, target }, error);
}

/** Calls `lost` when the client no longer passes the rule. */
export function watchPermission(peer: Peer, rule: Rule, target: Target, lost: () => void): Watch {
  return peer.parts.broker.gate.watchPermission(rule, peer.identity, target, () => {
    auditRefusal(peer, 'stay-connected', authErrors.FORBIDDEN, { topic: target.topic?.full, subscription: target.subscription });
    lost();
  });
}

/** Parses a topic name and checks the client's permission on it. */
export async function authorized(
  peer: Peer,
  rule: Rule,
  topic: string,
  subscription?: string,
  isReader = false,
): Promise<Target & { topic: TopicName }> {
  const name = parseTopicName(topic);
  const target = { tenant: name.tenant, namespaceName: name.namespaceName, topic: name, subscription, isReader, isClientUse: true };
  await peer.parts.broker.gate.check(rule, peer.identity, () => target);
  peer.socket.chargeTo(name.tenant);
  return target;
}

/** `TOPIC_OWNED_ELSEWHERE` makes the client repeat its lookup. */
export async function ownTopic({ parts: { broker }, caller }: Peer, name: TopicName, create: boolean): Promise<Topic> {
  const { isSelf, brokerId } = await broker.owner(name);
  if (!isSelf) throw topicErrors.OWNED_ELSEWHERE(name.full, brokerId);
  return broker.topics.load(name, { create }, caller);
}

/** Frees these places if their holder is dead. A client that lost its network reconnects before its old connection has timed out. */
export async function evictDeadHolders(peer: Peer, places: readonly string[]): Promise<void> {
  for (const place of places) {
    const holder = peer.parts.holders.get(place);
    if (holder !== peer) await holder?.isAlive();
  }
}

export function holdPlace(peer: Peer, place: string): Watch {
  const { holders } = peer.parts;
  holders.set(place, peer);
  return { stop: () => holders.get(place) === peer && holders.delete(place) };
}
