import { gapBefore } from '../../../common/contract/history.js';
import { lastBefore } from '../../routing/history/reader-start.js';
import type { RoutedConsumer } from '../../routing/routed-consumer.js';
import { Refused } from '../../shared/error-mapping.js';
import type { ClientMessageId } from '../../shared/message-id-text.js';
import type { Command } from '../command-frame.js';

const idsMax = 1000;

function idsIn(command: Command): readonly ClientMessageId[] {
  if ('ids' in command) return command.ids;
  return command.kind === 'seek' && typeof command.to === 'object' && 'position' in command.to ? [command.to.position] : [];
}

/** Whether the command has a message id in numbers, which its topic has to complete. */
export function hasWrittenIds(command: Command): boolean {
  return idsIn(command).some(({ written }) => written !== undefined);
}

/** A seek goes to the message after a cursor, and an acknowledgement is for the one before it. */
export async function withCompleteIds(command: Command, consumer: RoutedConsumer): Promise<Command> {
  const given = idsIn(command);
  if (given.length > idsMax) throw new Refused(400, `a command may have at most ${idsMax} message ids unless they are in base64`);
  if (command.kind !== 'seek') return { ...command, ids: await consumer.completeIds(given.map(lastBefore)) } as Command;
  const { batchIndexes, batchSize, ...entry } = given[0] as ClientMessageId;
  const isWhole = entry.written?.isGap && gapBefore(given[0] as ClientMessageId).index === 0;
  const [position = entry] = await consumer.completeIds(isWhole ? [entry] : given);
  return { ...command, to: { position, isInclusive: true } };
}
