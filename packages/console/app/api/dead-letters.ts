import type { Attempt } from '../../src/attempt.ts';
import { plural } from '../ui/format.ts';
import { useLive } from './live.ts';
import type { Message } from './messages.ts';
import { adminPath, call } from './rest.ts';

export interface RedriveStatus {
  readonly status: 'NOT_RUN' | 'RUNNING' | 'SUCCESS' | 'CANCELLED';
  readonly moved: number;
  readonly skipped: number;
  readonly pending: number;
  readonly lastError: string;
}

/** Any producer can set `REAL_TOPIC`. Outside a topic with the default name, a dead letter also has its original id, as retries do. */
export function isDeadLetter(topic: string, { properties }: Pick<Message, 'properties'>): boolean {
  const name = topic.replace(/-partition-\d+$/, '');
  const hasOriginalId = (properties.ORIGIN_MESSAGE_ID ?? properties.ORIGIN_MESSAGE_IDY_TIME) !== undefined;
  return properties.REAL_TOPIC !== undefined && (name.endsWith('-DLQ') || (hasOriginalId && !name.endsWith('-RETRY')));
}

export function useDeadLetters(topic: string): RedriveStatus | undefined {
  return useLive<RedriveStatus>(adminPath(topic, 'redrive'), topic.startsWith('persistent:')).data;
}

/** Starts a redrive in the broker, and waits up to five seconds for its result. */
export async function redrive(topic: string, messageIds: string[] | undefined, attempt: Attempt): Promise<RedriveStatus> {
  let state = await attempt.send<RedriveStatus>(adminPath(topic, 'redrive'), 'POST', { messageIds });
  for (let polls = 0; polls < 25 && state.status === 'RUNNING'; polls++) {
    await new Promise((resolve) => setTimeout(resolve, 200));
    state = await call<RedriveStatus>(adminPath(topic, 'redrive'));
  }
  return state;
}

/** What to tell the user of a redrive. Throws unless every letter has moved or is still being moved. */
export function redriveOutcome({ status, moved, skipped, lastError }: RedriveStatus): string {
  if (status === 'RUNNING') return `The redrive continues in the broker. ${lastError}`;
  if (skipped > 0) throw new Error(`${moved} moved, ${skipped} skipped. ${lastError}`);
  if (status === 'CANCELLED') throw new Error(`The redrive was cancelled after ${plural(moved, 'message')}. ${lastError}`);
  return moved === 0 ? 'Nothing was moved: already consumed or redriven.' : `Moved ${plural(moved, 'message')} back.`;
}
