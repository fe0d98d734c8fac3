import type { Command } from '@daybook/proto';
import type { MessageFacts } from '../../common/contract/topic.ts';
import { sourcePositionOf } from '../../features/replication/inbound/source-position.ts';

/** Java's minimum long. */
const markerSequenceId = -(2n ** 63n);

/** The SEND with the ids that its receipt must have when both sides support feature flag 6: the entry's position in the source. */
export function withReplicatorIds(command: Command<'SEND'>, facts: MessageFacts): Command<'SEND'> {
  if (facts.markerType !== undefined) return { ...command, highestSequenceId: markerSequenceId };
  const position = sourcePositionOf(facts);
  return position === undefined ? command : { ...command, sequenceId: BigInt(position[0]), highestSequenceId: BigInt(position[1]) };
}
