import { gapBefore } from '../../../common/contract/history.ts';
import { lastBefore } from '../../routing/history/reader-start.ts';
import type { RoutedConsumer } from '../../routing/routed-consumer.ts';
import { Refused } from '../../shared/error-mapping.ts';
import type { ClientMessageId } from '../../shared/message-id-text.ts';
import type { Command } from '../command-frame.ts';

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
