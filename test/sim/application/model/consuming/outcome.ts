import { defineCheck } from '../../checks.ts';
import type { Sent } from '../topics.ts';
import { readLetters } from './dead-letters.ts';
import type { Attempt, Subscription } from './subscription.ts';

/* What has to be true of a subscription in the end. */

const atLeastOnce = defineCheck('consumer-loss', 'client.md', 'Delivery is at least once, so make handlers idempotent.');
const noBacklog = defineCheck('consumer-backlog', 'client.md', '`run` acknowledges a message when its handler completes');

/** Longer than the longest retry delay, handler and timeout. */
const patienceMs = 150_000;

/** The messages that are owed, due by `dueMs` and not finished, each with an explanation. */
function unfinished(subscription: Subscription, letters: ReadonlySet<Sent>, dueMs: number): string[] {
  if (!subscription.hasMemory) return [];
  return subscription.topics.flatMap((topic) =>
    topic.sent.flatMap((sent) => {
      const move = subscription.owingMove(sent, topic);
      if (move === undefined || (sent.dueMs ?? 0) > dueMs) return [];
      // A worker that is blocked during a replay acknowledges its message before it learns of that.
      const isSince = ({ begunMs, endedMs }: Attempt): boolean => (subscription.wasUpset ? endedMs : begunMs) >= move.fromMs;
      const attempts = subscription.attemptsAt(sent).filter(isSince);
      const isLetter = letters.has(sent) && (move.kind !== 'redrive' || attempts.length > 0);
      if (isLetter || attempts.some(({ outcome }) => outcome === 'done')) return [];
      return [`${sent.name} (attempts since the ${move.kind}: [${attempts.map(({ outcome }) => outcome).join(', ')}])`];
    }),
  );
}

/** Waits until the subscription has finished its messages. `staff` starts a consumer if there is none. */
export async function checkOutcome(subscription: Subscription, staff: () => void): Promise<void> {
  const { world, name } = subscription;
  const beganMs = world.nowMs;
  const dueMs = beganMs + 60_000;
  const isPatient = (): boolean => world.nowMs < Math.max(beganMs, ...subscription.allAttempts.map(({ begunMs }) => begunMs)) + patienceMs;
  let letters = new Set<Sent>();
  const left = (): string[] => unfinished(subscription, letters, dueMs);
  const isIdle = (): boolean => subscription.allAttempts.every(({ outcome }) => outcome !== 'running');
  do {
    staff();
    await world.until(() => left().length === 0 && isIdle(), 5000);
    letters = await readLetters(subscription);
  } while ((left().length > 0 || !isIdle()) && isPatient());
  if (!subscription.check(atLeastOnce, left().length === 0, () => `${name} never finished ${left().slice(0, 3).join(', ')}`)) return;
  if (subscription.settings.isDurable === false || subscription.topics.some(({ sent }) => sent.some((one) => (one.dueMs ?? 0) > dueMs))) return;
  let backlog = await backlogOf(subscription);
  for (let pauseMs = 200; backlog > 0 && isPatient(); pauseMs = Math.min(2 * pauseMs, 10_000)) {
    staff();
    await world.clock.sleep(pauseMs);
    backlog = await backlogOf(subscription);
  }
  subscription.check(noBacklog, backlog === 0, () => `${name} keeps a backlog of ${backlog}, although its consumer has acknowledged all that it got`);
}

async function backlogOf({ world, topics, name }: Subscription): Promise<number> {
  let count = 0;
  for (const { path, shape } of topics) {
    const stats = await world
      .persist(() => world.admin.get(`${path}/${shape === 'plain' ? 'stats' : 'partitioned-stats'}`))
      .catch((error) => (error.status === 404 ? { subscriptions: {} } : Promise.reject(error)));
    count += (stats as { subscriptions: Record<string, { msgBacklog: number }> }).subscriptions[name]?.msgBacklog ?? 0;
  }
  return count;
}
