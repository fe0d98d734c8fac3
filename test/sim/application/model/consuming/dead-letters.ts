import type { Message } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Sent, Topic } from '../topics.ts';
import { isOverdue, type Subscription } from './subscription.ts';

const deserved = defineCheck('letter-undeserved', 'jobs.md', 'A job that kills its worker is retried alone, and takes no other with it.');
const intact = defineCheck(
  'letter-content',
  'jobs.md',
  'A dead letter keeps its payload, key and properties. `FAILURE_REASON` has up to 1,000 characters of the last error, and `FAILED_MESSAGE_ID` is the id that the handler saw.',
);
const inTime = defineCheck('letter-extended', 'jobs.md', '`extend` takes up to a day and can be repeated.');
const namesCause = defineCheck('letter-cause', 'jobs.md', '# the newest ones, and why they failed');
const once = defineCheck('letter-twice', 'reference/websocket-api.md', 'moves to the dead-letter topic, once, with its key, properties and origin');

export function letterTopicOf({ settings, topics, name }: Subscription): string {
  return settings.deadLetters?.topic ?? `${topics[0]?.name}-${name}-DLQ`;
}

/** Reads and checks a subscription's dead letters, including those that were redriven. */
export async function readLetters(subscription: Subscription): Promise<Set<Sent>> {
  const { world, settings, topics } = subscription;
  const found = new Set<Sent>();
  if (settings.deadLetters === undefined) return found;
  const { messages } = await world
    .persist(() => world.operator.history(letterTopicOf(subscription), { count: 1000 }))
    .catch((error) => (error.status === 404 ? { messages: [] } : Promise.reject(error)));
  for (const letter of messages) {
    const topic = topics.find((one) => one.find(letter.text) !== undefined);
    const sent = topic?.find(letter.text);
    subscription.check(intact, sent !== undefined || letter.payload.length === 0, () => `the dead letter ${letter.text.slice(0, 12)} was never sent`);
    if (topic === undefined || sent === undefined) continue;
    const mayRepeat = subscription.movesOf(sent, topic).length > 0 || !subscription.hasMemory;
    subscription.check(once, mayRepeat || !found.has(sent), () => `${sent.name} is a dead letter twice`);
    found.add(sent);
    checkLetter(subscription, topic, sent, letter);
  }
  return found;
}

function checkLetter(subscription: Subscription, topic: Topic, sent: Sent, { key, properties }: Message): void {
  const { world, settings } = subscription;
  const attempts = subscription.attemptsAt(sent);
  const isKept = key === sent.key && Object.entries(sent.properties).every(([name, value]) => properties[name] === value);
  subscription.check(intact, isKept, () => `the dead letter ${sent.name} has the key ${key} and ${JSON.stringify(properties)}`);
  const failures = attempts.filter((one) => !['done', 'running', 'stopped'].includes(one.outcome) || isOverdue(one, world.nowMs));
  const isSpent = failures.length > (settings.deadLetters?.maxRetries ?? 0) || failures.some(({ outcome }) => outcome === 'final');
  const extended = attempts.find((one) => one.extendedMs !== undefined && ['running', 'done'].includes(one.outcome) && !isOverdue(one, world.nowMs));
  const isSole = attempts.length === 1 && subscription.members.length === 1;
  subscription.check(
    inTime,
    extended === undefined || !isSole,
    () => `${sent.name} has become a dead letter within its extension: ${properties.FAILURE_REASON}`,
  );
  const history = attempts.map(({ outcome }) => outcome).join(', ');
  subscription.check(
    deserved,
    isSpent,
    () => `${sent.name} is a dead letter after ${failures.length} failures [${history}]: ${properties.FAILURE_REASON?.slice(0, 40)}`,
  );
  if (attempts.length === 0) return;
  const isSeenId = attempts.some(({ id }) => id === properties.FAILED_MESSAGE_ID);
  subscription.check(
    intact,
    isSeenId,
    () => `the dead letter ${sent.name} has the FAILED_MESSAGE_ID ${properties.FAILED_MESSAGE_ID}, not ${attempts[0]?.id}`,
  );
  const isPlain = subscription.isCalm(0) && subscription.movesOf(sent, topic).length === 0 && !attempts.some((one) => isOverdue(one, world.nowMs));
  const { cause } = attempts.at(-1) ?? {};
  if (cause !== undefined && isPlain && isSpent) {
    const text = (): string => `the dead letter ${sent.name} has the FAILURE_REASON "${properties.FAILURE_REASON}", without its cause`;
    subscription.check(namesCause, properties.FAILURE_REASON?.includes(cause) === true, text);
    return;
  }
  const reason = attempts.at(-1)?.reason?.replace(/(?<=^.{999})..+/, '…');
  const hasReason = !isPlain || !isSpent || properties.FAILURE_REASON === reason;
  subscription.check(intact, hasReason, () => `the dead letter ${sent.name} has the FAILURE_REASON ${properties.FAILURE_REASON?.slice(0, 40)}`);
}
