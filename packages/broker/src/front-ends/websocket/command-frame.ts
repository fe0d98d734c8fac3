import { JsonSyntaxError, type LiteralJson, NumberText, parseLiteralJson } from '@daybook/proto';
import { parseOffsetTime } from '../../common/codecs/iso-time.ts';
import type { Failure } from '../../common/contract/dead-letters.ts';
import type { Attempt } from '../../common/contract/jobs.ts';
import type { SeekTarget } from '../../common/contract/topic.ts';
import { cutReason } from '../../common/payloads/letter-format.ts';
import type { ClientReport, Source } from '../routing/worker-routes.ts';
import { closeCodes } from '../shared/close-codes.ts';
import { type ClientMessageId, type ParsedMessageId, parseMessageId, scanClientMessageId } from '../shared/message-id-text.ts';
import { extensionMsMax, readAttempt, readReport } from './worker-frames.ts';

/** What a consumer's or reader's client asks for. */
export type Command =
  | { kind: 'acknowledge' | 'acknowledge-up-to'; ids: readonly ClientMessageId[]; isPartitionOnly?: boolean }
  /** Without a delay: that of the consumer. */
  | { kind: 'negative-acknowledge'; ids: readonly ClientMessageId[]; delayMs?: number; failure?: Failure }
  | { kind: 'extend'; ids: readonly [ClientMessageId]; timeoutMs: number; context: string; attempt?: Attempt & Source }
  | { kind: 'report'; report: ClientReport & { readonly hasMore: boolean } }
  /** Answered when every owner has handled the commands so far. */
  | { kind: 'sync'; context: string }
  /** Only this command fails. */
  | { kind: 'refused'; context: string; reason: string }
  | {
      kind: 'acknowledge-in-transaction';
      id: string;
      ids: readonly ClientMessageId[];
      isCumulative: boolean;
      isPartitionOnly?: boolean;
      context: string | undefined;
    }
  | { kind: 'seek'; to: SeekTarget; topic?: string; staysOpen?: true }
  /** An id that no message of this cluster can have: nothing to do. */
  | { kind: 'nothing' }
  | { kind: 'permit'; count: number }
  /** With a context, a refusal is a response and leaves the socket open. */
  | { kind: 'unsubscribe'; context?: string }
  /** The client has dropped the message ids of its former origin. */
  | { kind: 'confirm-reset' }
  | { kind: 'is-end-of-topic' }
  /** Of a reader: whether it has all that was there when it began. */
  | { kind: 'is-caught-up' }
  /** The session ends with this reason. */
  | { kind: 'malformed'; code: typeof closeCodes.unreadableFrame; reason: string };

const quote = 0x22;
const head = Buffer.from('{"messageId":"');

/** The message in a canonical acknowledgement, `{"messageId":"CDsQADAA"}`; undefined for every other frame. */
export function scanAcknowledgement(frame: Buffer): ClientMessageId | undefined {
  const to = frame.length - 2;
  if (to <= head.length || frame[to] !== quote || frame[to + 1] !== 0x7d) return undefined;
  for (let i = 0; i < head.length; i++) if (frame[i] !== head[i]) return undefined;
  return scanClientMessageId(frame, head.length, to);
}

const listHead = Buffer.from('{"messageIds":["');

/** The same for one or many: `{"messageIds":["CDsQADAA","CDsQATAA"]}`. */
export function scanAcknowledgements(frame: Buffer): ClientMessageId[] | undefined {
  const single = scanAcknowledgement(frame);
  if (single !== undefined) return [single];
  const end = frame.length - 3;
  if (end <= listHead.length || frame[end] !== quote || frame[end + 1] !== 0x5d || frame[end + 2] !== 0x7d) return undefined;
  for (let i = 0; i < listHead.length; i++) if (frame[i] !== listHead[i]) return undefined;
  const ids: ClientMessageId[] = [];
  for (let from = listHead.length, to = from; ; from = to += 3) {
    while (to < end && frame[to] !== quote) to++;
    const id = to <= end ? scanClientMessageId(frame, from, to) : undefined;
    if (id === undefined) return undefined;
    ids.push(id);
    if (to === end) return ids;
    if (frame[to + 1] !== 0x2c || frame[to + 2] !== quote) return undefined;
  }
}

const permitsMax = 0x7fff_ffff;

const reportHead = Buffer.from('{"report":');

export function readCommand(frame: Buffer): Command {
  if (reportHead.equals(frame.subarray(0, reportHead.length))) {
    const report = readReport(frame);
    return typeof report === 'string' ? malformed(report) : { kind: 'report', report };
  }
  const members = membersOf(frame);
  if (!(members instanceof Map)) return members;
  const command = consumerCommand(members);
  if (command.kind !== 'extend' || !members.has('count')) return command;
  const attempt = readAttempt(frame);
  return typeof attempt === 'string' ? { kind: 'refused', context: command.context, reason: attempt } : { ...command, attempt };
}

/**
 * As {@link readCommand}, for readers: they have no permits and no subscription to leave, and Pulsar takes any object as "go on". Here one that names a
 * message acknowledges it, whatever its type; any other object is taken without effect.
 */
export function readReaderCommand(frame: Buffer): Command {
  const members = membersOf(frame);
  if (!(members instanceof Map)) return members;
  if (members.get('type') === 'isEndOfTopic') return { kind: 'is-end-of-topic' };
  if (members.get('type') === 'isCaughtUp') return { kind: 'is-caught-up' };
  if (members.get('type') === 'confirmReset') return { kind: 'confirm-reset' };
  const command = withPositions('acknowledge', members);
  return command.kind === 'malformed' ? { kind: 'nothing' } : command;
}

function membersOf(frame: Buffer): Map<string, LiteralJson> | Command {
  try {
    const members = parseLiteralJson(frame.toString('utf8'));
    return members instanceof Map ? members : malformed('Failed to de-serialize from JSON: a command must be a JSON object');
  } catch (error) {
    if (error instanceof JsonSyntaxError) return malformed(`Failed to de-serialize from JSON: ${error.message}`);
    throw error;
  }
}

function consumerCommand(members: Map<string, LiteralJson>): Command {
  const type = members.get('type') ?? null;
  if (type instanceof Map || Array.isArray(type)) return malformed('Failed to de-serialize from JSON: "type" must be a string');
  switch (type) {
    case 'permit':
      return permit(members.get('permitMessages'));
    case 'unsubscribe': {
      const context = members.get('context');
      return { kind: 'unsubscribe', ...(typeof context === 'string' && { context }) };
    }
    // A plain topic is attached without waiting for it.
    case 'resume':
      return { kind: 'nothing' };
    case 'sync':
      return { kind: 'sync', context: String(members.get('context')) };
    case 'confirmReset':
      return { kind: 'confirm-reset' };
    case 'isEndOfTopic':
      return { kind: 'is-end-of-topic' };
    case 'negativeAcknowledge':
      return negativeAcknowledgement(members);
    case 'extendAckTimeout':
      return extension(members);
    case 'acknowledgeCumulative':
      return acknowledgement('acknowledge-up-to', members);
    case 'seek':
      return { ...seek(members), ...(members.get('staysOpen') === true && { staysOpen: true }) };
    default:
      return acknowledgement('acknowledge', members);
  }
}

function permit(value: LiteralJson | undefined): Command {
  const text = value instanceof NumberText ? value.text : typeof value === 'string' ? value.trim() : '';
  const count = text === '' ? Number.NaN : Math.trunc(Number(text));
  if (!(count >= 0 && count <= permitsMax)) return malformed(`permitMessages must be a number from 0 to ${permitsMax}`);
  return { kind: 'permit', count };
}

/** One id, or an addition to Pulsar's frames: a list of them under `messageIds`. */
function withPositions(kind: 'acknowledge' | 'acknowledge-up-to' | 'negative-acknowledge', members: Map<string, LiteralJson>): Command {
  const list = members.get('messageIds');
  const ids = Array.isArray(list) ? list : [members.get('messageId')];
  const found: ClientMessageId[] = [];
  for (const value of ids) {
    const id = messageId(value);
    if (id.kind === 'malformed') return id;
    if (id.kind === 'position') found.push(id.position);
  }
  return found.length === 0 ? { kind: 'nothing' } : { kind, ids: found };
}

function acknowledgement(kind: 'acknowledge' | 'acknowledge-up-to', members: Map<string, LiteralJson>): Command {
  const command = withPositions(kind, members);
  const id = members.get('txnId') ?? null;
  const isPartitionOnly = members.get('isPartitionOnly');
  const scope = kind === 'acknowledge-up-to' && typeof isPartitionOnly === 'boolean' && { isPartitionOnly };
  if (command.kind === 'malformed') return command;
  if (id === null) return { ...command, ...scope };
  const context = members.get('context') ?? undefined;
  if (typeof id !== 'string' || (context !== undefined && typeof context !== 'string')) return malformed('txnId and context must be strings');
  return {
    kind: 'acknowledge-in-transaction',
    id,
    ids: 'ids' in command ? command.ids : [],
    isCumulative: kind === 'acknowledge-up-to',
    context,
    ...scope,
  };
}

/** With a delay, a reason and `isFinal`, as additions. */
function negativeAcknowledgement(members: Map<string, LiteralJson>): Command {
  const plain = withPositions('negative-acknowledge', members);
  if (plain.kind !== 'negative-acknowledge') return plain;
  const delay = members.get('delayMs') ?? null;
  const reason = members.get('reason') ?? '';
  const isFinal = members.get('isFinal') ?? false;
  if (typeof reason !== 'string' || typeof isFinal !== 'boolean') return malformed('reason must be a string, and isFinal a boolean');
  const command = reason === '' && !isFinal ? plain : { ...plain, failure: { reason: cutReason(reason), isFinal } };
  if (delay === null) return command;
  const delayMs = delay instanceof NumberText ? Number(delay.text) : -1;
  return delayMs >= 0 && delayMs <= Number.MAX_SAFE_INTEGER ? { ...command, delayMs } : malformed('delayMs must be a number of milliseconds');
}

/** The message is named by `id`, because earlier releases and Pulsar take an unknown command with a `messageId` for an acknowledgement. */
function extension(members: Map<string, LiteralJson>): Command {
  const text = members.get('id');
  const timeout = members.get('timeoutMs');
  const context = members.get('context');
  if (typeof context !== 'string') return malformed('extendAckTimeout requires a context');
  const id = messageId(text);
  if (id.kind !== 'position') return { kind: 'refused', context, reason: 'id must be the id of a delivered message' };
  const timeoutMs = timeout instanceof NumberText ? Number(timeout.text) : 0;
  if (timeoutMs >= 1 && timeoutMs <= extensionMsMax) return { kind: 'extend', ids: [id.position], timeoutMs, context };
  return { kind: 'refused', context, reason: `an extension must be from 1 to ${extensionMsMax} ms` };
}

/** To a message, or to a time in ms since 1970 or as the frames have it. */
function seek(members: Map<string, LiteralJson>): Command {
  const time = members.get('publishTime');
  if (time !== undefined && time !== null) {
    const publishTimeMs = time instanceof NumberText ? Number(time.text) : typeof time === 'string' ? parseOffsetTime(time) : undefined;
    if (publishTimeMs === undefined)
      return malformed('publishTime must be a time with an offset, such as 2026-01-31T12:00:00.5Z, or milliseconds since 1970');
    return { kind: 'seek', to: { publishTimeMs } };
  }
  const value = members.get('messageId');
  if (value === 'earliest' || value === 'latest') return { kind: 'seek', to: value };
  const id = messageId(value);
  if (id.kind === 'malformed') return id;
  const topic = members.get('topic');
  const to = id.kind === 'position' ? { position: id.position, isInclusive: true } : id.kind;
  return { kind: 'seek', to, ...(typeof topic === 'string' && { topic }) };
}

function messageId(value: LiteralJson | undefined): ParsedMessageId | (Command & { kind: 'malformed' }) {
  if (value === undefined || value === null) return malformed('messageId is missing');
  if (typeof value !== 'string') return malformed('messageId must be a string');
  const id = parseMessageId(value);
  return id.kind === 'malformed' ? malformed(`messageId cannot be read: ${id.fault}`) : id;
}

function malformed(reason: string): Command & { kind: 'malformed' } {
  return { kind: 'malformed', code: closeCodes.unreadableFrame, reason };
}
