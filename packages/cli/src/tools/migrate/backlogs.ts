import type { TopicStart } from '@daybook/broker/backup';
import { topicPath } from '@daybook/client';
import type { Position } from '@daybook/proto';
import { cliErrors } from '../../common/errors.ts';
import { ignoring } from '../backup/broker-calls.ts';
import { loadStatusOf } from './discard.ts';
import type { Sides } from './sides.ts';
import { consumedIn, cursorOf, inspectLog, isAfter, positionIn, type SourceStats, subscriptionsIn } from './source-log.ts';

/**
 * Returns the subscriptions of an open topic whose backlog on the source the target does not provably hold. Since the positions were
 * copied, a subscription may have been created or rewound on the source, or deleted on the target. A new one is created on the target.
 */
export async function unprovenBacklogs(sides: Sides, topic: string, stats: SourceStats): Promise<string[]> {
  const { source, target, record, id } = sides;
  const { end, marks: recorded = [] } = record.get('log', topic);
  const marks = new Map(recorded);
  const subscriptions = subscriptionsIn(stats);
  if (subscriptions.length + consumedIn(stats).length === 0) return [];
  const [log, status] = await Promise.all([inspectLog(source.calls, topic), loadStatusOf(sides, topic)]);
  if (status?.id !== id) throw cliErrors.NOT_DONE(`the copy of ${topic} is no longer on Daybook, so its backlogs stay on Pulsar`);
  if (end === undefined || !log.isTerminated || isAfter(log.last, end))
    throw cliErrors.NOT_DONE(`${topic} has changed on Pulsar since its verification, so its backlogs stay there`);

  const { cursors, start, lastTrimmed } = await target.calls.onTopic<TopicStart>('GET', topic, 'start');
  const unproven: string[] = [];
  for (const { name, notes, properties } of subscriptions) {
    const live = cursorOf(log, name);
    // Pulsar has deleted it as drained.
    if (live === undefined) continue;
    const mark = positionIn(live.markDeletePosition);
    const isDrained = stats.subscriptions?.[name]?.msgBacklog === 0;
    const copied = cursors.find((cursor) => cursor.name === name);
    const startsBy = (position: Position | undefined): boolean => position !== undefined && !isAfter(position, mark);
    if (copied !== undefined && (isDrained || startsBy(marks.get(name)) || startsBy(copied.markDelete))) continue;
    const isNew = copied === undefined && !marks.has(name);
    if (isNew && (lastTrimmed === undefined || startsBy(lastTrimmed))) {
      const path = `${topicPath(topic)}/subscription/${encodeURIComponent(name)}`;
      const first = isAfter(mark, start) ? { ledgerId: mark.ledgerId, entryId: mark.entryId + 1 } : { ledgerId: -1, entryId: -1 };
      const isCreated = await target.calls.json('PUT', `${path}?replicated=${properties.length > 0}`, first).then(() => true, ignoring(409));
      if (isCreated) {
        await target.calls.json('PUT', `${path}/properties`, Object.fromEntries(notes));
        await record.update('log', topic, (part) => ({ ...part, marks: [...(part.marks ?? []), [name, mark]] }));
        continue;
      }
    }
    if (!isDrained) unproven.push(name);
  }
  return unproven;
}
