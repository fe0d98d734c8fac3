import type { TopicName } from '@daybook/proto';
import { messageIdForms } from '@daybook/proto/browser';
import { gapBefore, type HistoryMatch } from '../../../common/contract/history.ts';
import { positionText } from '../../../storage/managed-ledger-api.ts';
import { Refused } from '../../shared/error-mapping.ts';
import { type ClientMessageId, cursorText, parseMessageId } from '../../shared/message-id-text.ts';
import { type Cursors, cursorsAt, HistoryWalk } from './history-walk.ts';
import { countIn, identityMark, listIn } from './reader-start.ts';
import { numberOf, type RequestContext, StoredTopic } from './stored-topic.ts';

const defaultCount = 50;

export interface PageRequest {
  readonly count: number;
  /** One message id, or the cursors of an earlier page. */
  readonly before: readonly ClientMessageId[] | undefined;
  /** Of the topic that the cursors are from. A message id has none, and neither has a cursor that an application has kept from 0.6.0. */
  readonly identity: string | undefined;
}

export interface Page {
  /** The oldest is the first. */
  readonly matches: readonly HistoryMatch[];
  /** Undefined if nothing older is stored. */
  readonly before: string | undefined;
  /** The page begins at a deleted message, whose place in the other partitions is lost. */
  readonly hasMissed?: boolean;
}

/** Throws {@link Refused}. */
export function parsePageRequest(query: ReadonlyMap<string, string>): PageRequest {
  const count = query.get('count');
  const [text, identity] = query.get('before')?.split(identityMark) ?? [];
  const refusal = (): Error => new Refused(400, `Invalid query params: before must come from an earlier page, or be ${messageIdForms}`);
  const before = (text === undefined ? undefined : listIn(text))?.map((part) => {
    const id = parseMessageId(part);
    if (id.kind !== 'position') throw refusal();
    return id.position;
  });
  if (before !== undefined && before.length > 1 && !before.every(isGap)) throw refusal();
  return { count: count === undefined ? defaultCount : countIn('count', count), before, identity };
}

/** The newest messages before a message or cursor. A missing topic has none. */
export async function readPage(
  context: RequestContext,
  name: TopicName,
  { count, before, identity }: PageRequest,
  filter: string | undefined,
): Promise<Page> {
  const topic = await StoredTopic.of(context, name);
  await topic.checkIdentity(identity);
  const [first] = before ?? [];
  const gaps = before?.every(isGap) ? new Map(before.map((gap) => [partitionOfGap(topic, gap), gapBefore(gap)])) : undefined;
  const from = gaps ?? (first && (await cursorsBefore(topic, first)));
  if (from === 'deleted') return { matches: [], before: undefined, hasMissed: true };
  const walk = new HistoryWalk(topic, { filter }, { withValues: true, from });
  const matches = await walk.take(count);
  const cursors = cursorsText(walk.cursors) || undefined;
  const own = cursors && (identity ?? (await topic.identity()));
  return { matches, before: own ? cursors + identityMark + own : cursors };
}

function cursorsText(cursors: Cursors): string {
  return Array.from(cursors, ([partition, cursor]) => cursorText(cursor, partition)).join(',');
}

function isGap({ written }: ClientMessageId): boolean {
  return written?.isGap === true;
}

/** A segment may have been pruned since. */
function partitionOfGap({ parts, layout }: StoredTopic, { partition = -1 }: ClientMessageId): number {
  const isKnown = partition >= 0 && partition < (layout?.nextSegmentId ?? 0);
  if (isKnown || parts.length === 0 || parts.some((part) => numberOf(part) === partition)) return partition;
  throw new Refused(409, 'before is from another topic or partition');
}

async function cursorsBefore(topic: StoredTopic, given: ClientMessageId): Promise<Cursors | 'deleted'> {
  const [id = given] = await topic.completeIds([given]);
  const { parts } = topic;
  const own = topic.partOf(id);
  if (parts.length === 0) return new Map();
  if (own !== undefined && parts.length === 1) return new Map([[numberOf(own), gapBefore(id)]]);
  const timeMs = own && (await topic.call(own, 'storedAtMs', id));
  if (own !== undefined && typeof timeMs === 'number') return cursorsAt(topic, numberOf(own), gapBefore(id), timeMs);
  if (await topic.hasDeleted(id)) return 'deleted';
  throw new Refused(
    409,
    `Message ${positionText(id)} is not stored in this topic, so its place among the partitions is unknown: use the before of a page`,
  );
}
