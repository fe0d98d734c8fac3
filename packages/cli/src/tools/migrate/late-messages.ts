import { origin } from '@daybook/broker/backup';
import type { Position } from '@daybook/proto';
import { cliErrors } from '../../common/errors.ts';
import { positionText } from '../backup/topic-source.ts';
import { isLockedOut } from './redirect.ts';
import { wholeName } from './selection.ts';
import type { Sides } from './sides.ts';
import { createdMsOf, finalPositionOf, inspectLog, isAfter, isMigrated, later, storedLog } from './source-log.ts';
import { readSource, type SourceEntry } from './source-reader.ts';

interface LateCheck {
  /** The topic's namespace is marked as migrated, so its clients are waiting. */
  readonly isMarked: boolean;
  /** Compares both sides up to a position. */
  verify(upTo: Position): Promise<void>;
}

/**
 * Throws if the source has taken a message since its topic was opened on the target, as from a producer that missed a manual cut-over.
 * Returns whether the source is sealed, so that it can take none later.
 */
export async function checkLateMessages(sides: Sides, topic: string, { isMarked, verify }: LateCheck): Promise<boolean> {
  const { source, record } = sides;
  const stored = await storedLog(source.calls, topic);
  if (stored === undefined) return isMarked;
  const { end, createdMs = createdMsOf(stored) } = record.get('log', topic);
  const isSameTopic = createdMs === (createdMsOf(stored) ?? createdMs);
  const final = finalPositionOf(stored);
  const isSealed = isMigrated(stored) || (isMarked && final !== undefined);
  // The source cannot load a released topic, and need not.
  if (isSealed && isSameTopic && end !== undefined && !isAfter(final as Position, end)) return true;
  // Release 0.4.0 recorded no end.
  const isReleased = (error: unknown): undefined | Promise<never> =>
    isLockedOut(error) && isSealed && end === undefined ? undefined : Promise.reject(error);
  const log = await inspectLog(source.calls, topic).catch(isReleased);
  if (log === undefined) return true;
  if (isSameTopic && (end === undefined || !isMarked)) await verify(end ?? log.last);
  for await (const page of readSource(sides, { topic, after: isSameTopic ? (end ?? log.last) : origin, upTo: log.last, isCompacted: false }))
    throw cliErrors.NOT_DONE(
      `entry ${positionText((page[0] as SourceEntry).position)} of ${topic} is on Pulsar, but not on Daybook: it was published after the topic was opened. Consume the messages from that entry on, and then delete ${wholeName(topic)} on Pulsar`,
    );
  if (isSealed) await record.set('log', topic, { end: later(end ?? origin, log.last), createdMs: createdMsOf(stored) });
  return isSealed;
}
