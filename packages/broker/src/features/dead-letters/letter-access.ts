import type { TopicName } from '@daybook/proto';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { isPattern, permissionOf } from '../../common/contract/users.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { LogProperty } from '../../storage/stored-state.ts';
import { deadLetterCursor } from '../../storage/stored-state.ts';

/** Among the log's properties: the topic takes dead letters beside other messages, and has no cursor for them. Persisted. */
export const hasLettersKey: LogProperty = '#hasLetters';

export interface LetterTopic {
  readonly name: TopicName;
  readonly log: ManagedLedger;
}

/** Refuses a user who reaches a dead-letter topic only by a pattern. The gate knows the default names, and only the topic knows a custom one. */
function letterRefusal({ name, log }: LetterTopic, caller: Caller | undefined, action: 'produce' | 'consume'): Error | undefined {
  const user = caller?.user;
  if (user === undefined || !(log.cursors.has(deadLetterCursor) || log.properties.has(hasLettersKey))) return undefined;
  const permission = permissionOf(user, name, action);
  if (permission !== undefined && !isPattern(permission)) return undefined;
  return authErrors.FORBIDDEN(user.name, `what its token names, in which no pattern matches the dead-letter topic ${name.full}`);
}

export function checkLetterAccess(topic: LetterTopic, caller: Caller | undefined, action: 'produce' | 'consume'): void {
  const refusal = letterRefusal(topic, caller, action);
  if (refusal !== undefined) throw refusal;
}

/** Adds a producer or consumer, unless the topic takes dead letters before or meanwhile. */
export function joinWithoutLetters<T extends { close(): void }>(
  topic: LetterTopic,
  caller: Caller | undefined,
  action: 'produce' | 'consume',
  join: () => Promise<T>,
): Promise<T> {
  if (caller?.user === undefined) return join();
  checkLetterAccess(topic, caller, action);
  return join().then((joined) => {
    const refusal = letterRefusal(topic, caller, action);
    if (refusal === undefined) return joined;
    joined.close();
    throw refusal;
  });
}

interface Session {
  readonly caller: Caller;
  end(reason: 'unloaded'): void;
}

interface Topic extends LetterTopic {
  readonly publishing: { readonly producers: { list(): readonly Session[] } };
  readonly subscriptions: { listAll(): readonly { readonly consumers: readonly Session[] }[] };
}

/** Disconnects the users that joined before the topic took dead letters. They are refused when they return. */
export function dismissPatternUsers(topic: Topic): void {
  const consumers = topic.subscriptions.listAll().flatMap((subscription) => subscription.consumers);
  for (const producer of topic.publishing.producers.list()) if (letterRefusal(topic, producer.caller, 'produce')) producer.end('unloaded');
  for (const consumer of consumers) if (letterRefusal(topic, consumer.caller, 'consume')) consumer.end('unloaded');
}
