import type { Command, PulsarFrame } from '@daybook/proto';
import { type RecentValues, recentValues } from '@daybook/runtime/internal';
import { checkSubscriptionName } from '../../cluster/policies/names.ts';
import type { Participant, TransactionId } from '../../common/contract/transactions.ts';
import { checkParticipant, coordinatorOf, transactionErrors, transactionIdParts } from '../../common/contract/transactions.ts';
import { userRefusal } from '../../common/contract/users.ts';
import type { Peer } from './peer.ts';
import { auditRefusal, authorized } from './peer.ts';
import { failureOf, Rejection } from './server-errors.ts';

interface WireTransactionId {
  readonly txnidMostBits?: bigint | undefined;
  readonly txnidLeastBits?: bigint | undefined;
}

type Request = 'NEW_TXN' | 'ADD_PARTITION_TO_TXN' | 'ADD_SUBSCRIPTION_TO_TXN' | 'END_TXN';

/** The recent transactions whose end each connection has been told. */
const confirmedEnds = new WeakMap<Peer, RecentValues<true, TransactionId>>();
const confirmedEndsMax = 1000;

export function transactionIdIn({ txnidMostBits = 0n, txnidLeastBits = 0n }: WireTransactionId): TransactionId {
  return `${txnidMostBits}:${txnidLeastBits}`;
}

/** The work for a command to a coordinator; undefined for other commands. A coordinator that has moved is called for the client. */
export function coordinatorWork(peer: Peer, frame: PulsarFrame): (() => Promise<void>) | undefined {
  const work = workFor(peer, frame);
  return work && peer.caller.user !== undefined ? () => Promise.reject(userRefusal(peer.caller, 'transactions')) : work;
}

function workFor(peer: Peer, { type, command }: PulsarFrame): (() => Promise<void>) | undefined {
  if (type === 'TC_CLIENT_CONNECT_REQUEST') return () => connect(peer, command);
  if (type === 'NEW_TXN') return () => respond(peer, type, { ...command, txnidMostBits: BigInt(command.tcId ?? 0) }, begin(peer, command));
  if (type === 'ADD_PARTITION_TO_TXN') return () => respond(peer, type, command, enlist(peer, command, command.partitions));
  if (type === 'ADD_SUBSCRIPTION_TO_TXN') return () => respond(peer, type, command, enlist(peer, command, command.subscriptions));
  if (type === 'END_TXN') return () => respond(peer, type, command, end(peer, command));
  if (type === 'END_TXN_ON_PARTITION' || type === 'END_TXN_ON_SUBSCRIPTION')
    return () => Promise.reject(new Rejection('NotAllowedError', 'Only a coordinator may end a transaction on a topic'));
  return undefined;
}

/** Clients find the request by the coordinator's number, so failures carry it too. They retry after `TransactionCoordinatorNotFound`. */
async function respond(
  peer: Peer,
  type: Request,
  command: WireTransactionId & { requestId: bigint },
  work: Promise<WireTransactionId>,
): Promise<void> {
  const result = await work.catch((error: unknown) => {
    auditRefusal(peer, 'transaction', error);
    return failureOf(error, peer.parts.logger, 'TransactionCoordinatorNotFound');
  });
  peer.send(`${type}_RESPONSE`, { txnidMostBits: 0n, txnidLeastBits: 0n, ...command, ...result });
}

async function connect(peer: Peer, { requestId, tcId = 0 }: Command<'TC_CLIENT_CONNECT_REQUEST'>): Promise<void> {
  const isKnown = tcId >= 0 && tcId < (await peer.parts.broker.transactions.coordinatorsCount());
  peer.send(
    'TC_CLIENT_CONNECT_RESPONSE',
    isKnown ? { requestId } : { requestId, error: 'TransactionCoordinatorNotFound', message: `There is no coordinator ${tcId}` },
  );
}

async function begin({ parts, identity: { role } }: Peer, { tcId = 0, timeoutMs }: Command<'NEW_TXN'>): Promise<WireTransactionId> {
  const id = await parts.broker.transactions.call(coordinatorOf(`${tcId}:0`), 'begin', { role, timeoutMs: timeoutMs || undefined });
  return { txnidLeastBits: BigInt(transactionIdParts(id)[1]) };
}

async function enlist(peer: Peer, command: WireTransactionId, participants: readonly (Participant | string)[] = []): Promise<WireTransactionId> {
  const id = transactionIdIn(command);
  for (const participant of participants) {
    const { topic: given, subscription }: Participant = typeof participant === 'string' ? { topic: participant } : participant;
    if (subscription !== undefined) checkSubscriptionName(subscription);
    const { topic } = await authorized(peer, subscription === undefined ? 'producer' : 'consumer', given, subscription);
    checkParticipant(topic);
    await peer.parts.broker.transactions.call(coordinatorOf(id), 'enlist', { id, role: peer.identity.role, topic: topic.full, subscription });
  }
  return command;
}

/** Pulsar reports an ended transaction as not found. So do we, unless the client may have missed the first response. */
async function end(peer: Peer, command: Command<'END_TXN'>): Promise<WireTransactionId> {
  const {
    parts,
    identity: { role },
  } = peer;
  const id = transactionIdIn(command);
  const confirmed = confirmedEnds.get(peer) ?? recentValues<true, TransactionId>(confirmedEndsMax);
  confirmedEnds.set(peer, confirmed);
  if (confirmed.has(id)) throw transactionErrors.NOT_FOUND(id);
  if (command.txnAction === undefined) throw new Rejection('NotAllowedError', 'The action must be COMMIT or ABORT');
  await parts.broker.transactions.call(coordinatorOf(id), 'end', { id, role, outcome: command.txnAction === 'COMMIT' ? 'committed' : 'aborted' });
  confirmed.set(id, true);
  return command;
}
