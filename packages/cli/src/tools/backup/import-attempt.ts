import { createHash } from 'node:crypto';
import type { LoadStatus, TopicStart } from '@daybook/broker/backup';
import { cliErrors } from '../../common/errors.ts';
import type { BrokerCalls } from './broker-calls.ts';

export const importPrefix = 'import-';

/**
 * Returns the id under which to load a file, or undefined if the topic holds it already. The id names the file and how far the logs had
 * been trimmed. So a later run can tell whether the imported messages may be gone.
 */
export async function importIdFor(
  calls: BrokerCalls,
  { topic, logs }: { topic: string; logs: readonly string[] },
  fileHash: string,
): Promise<string | undefined> {
  const ofFile = importPrefix + fileHash;
  const statuses: LoadStatus[] = [];
  for (const log of logs) statuses.push(await calls.onTopic<LoadStatus>('GET', log, 'load'));
  const own = statuses.filter(({ id }) => id?.startsWith(ofFile));
  const unfinished = own.find(({ isLoading }) => isLoading);
  if (unfinished !== undefined) return unfinished.id;
  const id = ofFile + (await trimSuffix(calls, logs));
  if (own.some((status) => status.id === id)) return undefined;
  if (own.length > 0 && statuses.some(({ entriesCount, hasMessages = entriesCount > 0 }) => hasMessages))
    throw cliErrors.NOT_DONE(
      `this file was imported into ${topic} before, and messages have been removed from the topic since: truncate it, or import into a new topic`,
    );
  return id;
}

/** Empty if nothing has been trimmed. An id has at most 80 characters. */
async function trimSuffix(calls: BrokerCalls, logs: readonly string[]): Promise<string> {
  const trimmed: string[] = [];
  for (const log of logs) {
    const { lastTrimmed } = await calls.onTopic<TopicStart>('GET', log, 'start');
    if (lastTrimmed !== undefined) trimmed.push(`${lastTrimmed.ledgerId}:${lastTrimmed.entryId}`);
  }
  return trimmed.length === 0 ? '' : `-${createHash('sha256').update(trimmed.join()).digest('hex').slice(0, 8)}`;
}
