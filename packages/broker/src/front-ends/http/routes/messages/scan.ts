import { comparePositions } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { TopicRef } from '../../../../common/contract/calls.ts';
import { type ScanConditions, type ScanCursor, type ScanRequest, type ScanResult, scanLimits } from '../../../../common/contract/scan.ts';
import { pathOf } from '../../../../common/workers/value-filter.ts';
import { cursorsAt } from '../../../routing/history/history-walk.ts';
import { numberOf, StoredTopic } from '../../../routing/history/stored-topic.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Answer } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { MergedScan, parseCursors, type ScanCursors } from '../../merged-scan.ts';
import { integer, type JsonSchema, listOf, object, oneOf, type Routes, tells, text } from '../../route.ts';
import { largeAnswer } from '../../sliced-json.ts';
import { patienceMs, type RouteContext, targetsOf } from '../base/route-context.ts';

const partitionsAtOnceMax = 8;
const propertiesMax = 16;

const words = (name: string): JsonSchema => ({
  type: 'string',
  maxLength: 4096,
  description: `${name} must be a string of at most 4,096 characters`,
});
const whole = (name: string, minimum: number, maximum: number): JsonSchema => ({
  type: 'integer',
  minimum,
  maximum,
  description: `${name} must be a whole number from ${minimum} to ${maximum}`,
});
const timeMs = (name: string): JsonSchema => ({ type: 'integer', description: `${name} must be whole milliseconds since 1970` });

/** Refuses unknown members, since a misspelt condition would match everything. */
function closed(name: string, properties: Record<string, JsonSchema>, required: string[] = []): JsonSchema {
  const description = `${name} must be an object with no members but ${Object.keys(properties).join(', ')}`;
  return { type: 'object', properties, required, additionalProperties: false, description };
}

const options = {
  direction: oneOf('direction', 'forward', 'backward'),
  count: whole('count', 1, scanLimits.returnedMessages),
  format: oneOf('format', 'view', 'export'),
  filter: closed('filter', {
    key: words('key'),
    properties: {
      type: 'object',
      maxProperties: propertiesMax,
      additionalProperties: { type: ['string', 'null'] },
      description: `properties must be an object of at most ${propertiesMax} strings, or nulls for any value`,
    },
    sinceMs: timeMs('sinceMs'),
    untilMs: timeMs('untilMs'),
    text: words('text'),
    field: closed('field', { path: words('path'), value: words('value') }, ['path']),
  }),
};

const pageSchema: JsonSchema = {
  type: 'object',
  properties: {
    messages: listOf(object('as peek returns it, with decoded; or {lines} in the format export')),
    stoppedBy: { enum: ['count', 'scan-limit', 'end'] },
    cursor: text,
    end: text,
    scannedCount: integer,
    unreadableCount: integer,
    startsAfterDeleted: { type: 'boolean' },
    heldBy: listOf(object('topic, transaction, position, entriesCount')),
  },
};

type GivenScan = Partial<Omit<ScanRequest, 'cursor' | 'partitions'>> & { readonly cursor?: string; readonly from?: string };

/** Searches a topic's stored messages. The broker of each partition reads and filters them. */
export function addScanRoutes(routes: Routes, context: RouteContext): void {
  const summary = 'Returns the stored messages that match a filter, from a scan of about 20,000 at most; its cursor continues the scan';
  const body = closed('the body', { ...options, cursor: { type: 'string', description: 'cursor must be a string' }, from: words('from') });
  routes.add('POST', `${topicPath}/scan`, 'consumer', tells(summary, pageSchema, { body, isRead: true }), (call) => scanTopic(context, call));
}

async function scanTopic(context: RouteContext, call: Call): Promise<Answer> {
  const name = call.topic();
  const { direction = 'forward', count = 100, format = 'view', filter = {}, cursor, from } = call.json<GivenScan>() ?? {};
  checkFilter(filter);
  if (from !== undefined && (cursor !== undefined || direction !== 'forward' || from.includes(',')))
    throw new Refused(400, 'from is one message id, and starts a forward scan: it takes no cursor');
  const topics = await targetsOf(context, call);
  const partitions = topics[0]?.name.full === name.full ? 0 : topics.length;
  if (partitions > scanLimits.partitions)
    throw new Refused(405, `A scan covers at most ${scanLimits.partitions} partitions: scan one, such as ${topics[0]?.name.full}`);
  const cursors = await placedCursors(context, call, topics, cursor ?? from, { isAligned: from !== undefined });
  const merged = new MergedScan(
    { direction, count },
    topics.map(({ name }) => name),
  );
  await forEachOf(topics.entries(), partitionsAtOnceMax, async ([index, topic]) => {
    const request = { direction, count, format, filter, partitions, cursor: cursors[index] };
    merged.add(index, await scanAtOwner(context, call, topic, request));
  });
  return largeAnswer(context, name.tenant, merged.page());
}

/** A single message id positions the partition that stores the message. With `isAligned`, the others start where history would place it. */
async function placedCursors(
  context: RouteContext,
  call: Call,
  topics: readonly TopicRef[],
  given: string | undefined,
  { isAligned }: { isAligned: boolean },
): Promise<ScanCursors> {
  const parsed = parseCursors(
    given,
    topics.map(({ name }) => name),
  );
  const only = isAligned ? parsed.find((one) => one !== undefined) : parsed[0];
  if (only === undefined || (!isAligned && (parsed.length > 1 || topics.length === 1))) return parsed;
  const probe = (topic: TopicRef, start: Partial<ScanRequest>): Promise<ScanResult> =>
    scanAtOwner(context, call, topic, { direction: 'forward', count: 1, format: 'view', filter: {}, partitions: topics.length, ...start });
  const cursor = { ...only, index: 0 };
  const cursors: (ScanCursor | undefined)[] = topics.map(() => undefined);
  let holder: number | undefined;
  await forEachOf(topics.entries(), partitionsAtOnceMax, async ([index, topic]) => {
    const [first] = (await probe(topic, { cursor })).matches;
    if (first === undefined || comparePositions(first.cursor, only) !== 0) return;
    const isRestId = given === `${only.ledgerId}:${only.entryId}:${topic.name.partition}`;
    cursors[index] = isRestId ? cursor : only;
    holder = index;
  });
  if (holder === undefined && isAligned && topics.length > 1) throw new Refused(404, `No partition of this topic stores the message ${given}`);
  if (holder === undefined) return parsed;
  if (!isAligned || topics.length === 1) return cursors;
  const stored = await StoredTopic.of({ broker: context.broker, caller: call.caller }, call.topic());
  const own = topics[holder] as TopicRef;
  const timeMs = await stored.call(own, 'storedAtMs', only);
  if (typeof timeMs !== 'number') throw new Refused(404, `The message ${given} has just been deleted`);
  const aligned = await cursorsAt(stored, numberOf(own), cursors[holder] as ScanCursor, timeMs);
  return topics.map((topic) => aligned.get(numberOf(topic)));
}

function checkFilter({ field, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY }: ScanConditions): void {
  if (field !== undefined && pathOf(field.path).length === 0) throw new Refused(400, 'path must name a field, such as customer.city');
  if (sinceMs > untilMs) throw new Refused(400, 'The time range is empty: it ends before it begins');
}

function scanAtOwner({ broker }: RouteContext, call: Call, topic: TopicRef, request: ScanRequest): Promise<ScanResult> {
  return broker.cluster.at(topic, call, { patienceMs }).call('topic', 'scan', request);
}
