import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { endMove } from '../../model/consuming/moves.ts';
import { aftermathMs, type Move, type Subscription, transitMs } from '../../model/consuming/subscription.ts';
import type { Sent, Topic } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import { drawEarlier } from './consume.ts';
import { type Stage, sceneKind } from './scenes.ts';
import { Workers } from './workers.ts';

const saysState = defineCheck('cancel-answer', 'jobs.md', '`cancel` says whether the job was `waiting`, `running` or `dead`, or already `cancelled` or `finished`.');
const staysCancelled = defineCheck('cancel-holds', 'jobs.md', 'The subscription does not deliver a cancelled job again');

interface Cancellation {
  readonly tenant: Tenant;
  readonly subscription: string;
  /** Counts back from the newest job. */
  readonly age: number;
}

/** Undefined if the attempts leave it open. */
function isFinished(subscription: Subscription, sent: Sent, calledMs: number): boolean | undefined {
  const attempts = subscription.attemptsAt(sent);
  if (attempts.some(({ outcome, endedMs }) => outcome === 'done' && endedMs < calledMs - 4 * transitMs)) return true;
  return attempts.every(({ outcome }) => outcome === 'running') && subscription.settings.deadLetters === undefined ? false : undefined;
}

async function cancelOne(subscription: Subscription, age: number): Promise<void> {
  const { world, moves, name } = subscription;
  const topic = subscription.topics[0] as Topic;
  const job = topic.sent.filter(({ outcome, id }) => outcome === 'confirmed' && id !== undefined).at(-1 - age);
  if (job === undefined || moves.some(({ untilMs }) => untilMs > world.nowMs)) return;
  const wasOwed = subscription.owingMove(job, topic) !== undefined && subscription.movesOf(job, topic).length === 0;
  // A consumer may still handle a job that it has prefetched.
  const fate: Move['fate'] = (sent) => (sent === job ? 'either' : 'untouched');
  const move: Move = { kind: 'cancel', fromMs: world.nowMs, untilMs: Number.POSITIVE_INFINITY, trimmedUntilMs: -1, fate };
  moves.push(move);
  const answer = await world.operator.cancel(topic.name, name, job.id as string).catch((error: Error) => error);
  world.note(`the cancellation of ${job.name} in ${name} gave ${answer}`);
  const isKnown = wasOwed && moves.at(-1) === move && subscription.isCalm(0) && !subscription.wasDeleted && !topic.mayBeDiscarded(job);
  const mayBeGone = moves.some(({ kind }) => kind === 'unsubscribe');
  const expected = isKnown && !mayBeGone ? isFinished(subscription, job, move.fromMs) : undefined;
  const isRight = expected === undefined || (typeof answer === 'string' && expected === (answer === 'finished'));
  subscription.check(saysState, isRight, () => `cancelling ${job.name}, which was ${expected ? '' : 'not '}finished, gave ${answer}`);
  if (answer === 'running') move.isCertain = true;
  endMove(subscription, move, typeof answer === 'string' ? transitMs : 2 * aftermathMs);
}

const cancelJob: StepKind<Cancellation> = {
  name: 'cancel-job',
  role: 'feature',
  needs: ['consume', 'send-jobs'],
  draw(draft) {
    const earlier = drawEarlier(draft, ({ service }) => service.settings.isDurable !== false);
    return earlier && { tenant: earlier.tenant, subscription: earlier.service.subscription, age: draft.pick([0, 0, 1, 3]) };
  },
  async run(world, { subscription: name, age }) {
    const subscription = world.part(Workers).subscription(name);
    if (subscription !== undefined) await cancelOne(subscription, age);
  },
  print: ({ tenant, subscription, age }) => `client.cancel('${tenant}/shop/orders', '${subscription}', sentIds.at(${-1 - age}));`,
};

async function eachState(stage: Stage): Promise<void> {
  const { client, topic, world } = stage;
  const producer = client.producer(topic.name, { isBatching: false });
  const consumer = stage.consumer({ type: 'Shared', prefetchCount: 0 });
  const cancel = (what: string, id: string, state: string): Promise<void> =>
    stage.expect(saysState, `cancelling a job that is ${what}`, () => client.cancel(topic.name, 'billing', id), state);
  const take = async (): Promise<ConsumerMessage> => {
    await producer.send('job');
    return (await consumer.receive()) as ConsumerMessage;
  };
  const done = await take();
  const failed = await take();
  const running = await take();
  done.ack();
  failed.nack({ delayMs: 5000 });
  await world.clock.sleep(1000);
  await cancel('acknowledged', done.id, 'finished');
  await cancel('running', running.id, 'running');
  await cancel('cancelled', running.id, 'cancelled');
  await cancel('retrying', failed.id, 'waiting');
  await cancel('delayed', await producer.send('delayed', { deliverAfterMs: 5000 }), 'waiting');
  await consumer.close();
  const batching = client.producer(topic.name);
  const ids = await Promise.all(['a', 'b', 'c'].map((text) => batching.send(text, { key: 'ann' })));
  await cancel('waiting in a batch', ids[1] as string, 'waiting');
  await world.clock.sleep(6000);
  await stage.expect(staysCancelled, 'the next consumer', () => stage.drain(stage.consumer({ type: 'Shared' })), 'a,c');
}

export const cancelKinds: readonly StepKind[] = [cancelJob, sceneKind('cancel-answers', 0.5, { 'a job in each state': eachState })];
