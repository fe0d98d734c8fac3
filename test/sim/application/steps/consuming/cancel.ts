import type { Consumer, ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { staysCancelled } from '../../model/consuming/deliveries.ts';
import { endMove } from '../../model/consuming/moves.ts';
import { aftermathMs, type Move, type Subscription, transitMs } from '../../model/consuming/subscription.ts';
import type { Sent, Topic } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import { drawEarlier } from './consume.ts';
import { type Stage, sceneKind } from './scenes.ts';
import { Workers } from './workers.ts';

const saysState = defineCheck(
  'cancel-answer',
  'jobs.md',
  '`cancel` says whether the job was `waiting`, `running` or `dead`, or already `cancelled` or `finished`.',
);
const keepsId = defineCheck(
  'job-id',
  'reference/jobs.md',
  'A job keeps the id from `send` through its retries, the dead-letter topic and every redrive.',
);
const runsNow = defineCheck('run-now', 'reference/rest-api.md', 'A delayed or retrying job is due now, and a dead one is redriven.');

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
  if (typeof answer === 'string') move.answer = answer;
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

const jobPath = ({ topic }: Stage, id: string): string => `${topic.path}/subscription/billing/jobs/${encodeURIComponent(id)}`;
const stateIn = async (answer: Promise<unknown>): Promise<string> => ((await answer) as { state: string }).state;

/** Makes a dead letter of the next job, and resolves with the id that its consumer saw. */
async function failNext({ world }: Stage, consumer: Consumer): Promise<string | undefined> {
  const job = await consumer.receive({ timeoutMs: 5000 });
  job?.nack({ isFinal: true });
  await world.clock.sleep(2000);
  return job?.id;
}

async function twoRedrives(stage: Stage): Promise<void> {
  const { client, topic, world } = stage;
  const consumer = stage.consumer({ type: 'Shared', deadLetters: { maxRetries: 3 } });
  const id = await client.producer(topic.name).send('job', { deliverAfterMs: 3_600_000 });
  const run = (): Promise<string> => stateIn(world.admin.post(`${jobPath(stage, id)}/run`));
  await consumer.ready();
  for (const state of ['delayed', 'dead', 'dead']) {
    await stage.expect(runsNow, `running a job that is ${state}`, run, state);
    await stage.expect(keepsId, "the handler's id", () => failNext(stage, consumer), id);
  }
  const { messages } = await world.operator.history(`${topic.name}-billing-DLQ`);
  await stage.expect(keepsId, 'the letters', () => messages.map(({ properties }) => properties.FAILED_MESSAGE_ID), `${id},${id},${id}`);
  await stage.expect(saysState, 'cancelling a dead job', () => client.cancel(topic.name, 'billing', id), 'dead');
  await stage.expect(runsNow, 'running a cancelled job', run, 'cancelled');
  await client.producer(topic.name).send('finished');
  await stage.expect(staysCancelled, 'the consumer', () => stage.drain(consumer), 'finished');
  await world.admin.put(`${topic.path}/unload`);
  await consumer.seek('earliest');
  const replayed = (await stage.drain(consumer)).filter((text) => text !== 'finished');
  await stage.expect(staysCancelled, 'a replay', () => replayed, '');
}

/** The cancellation begins while the job moves to the dead letters, or back. */
function racing(move: 'letter' | 'redrive', afterMs: number): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { client, topic, world } = stage;
    const redrive = `persistent/${topic.name}-billing-DLQ/redrive`;
    const consumer = stage.consumer({ type: 'Shared', deadLetters: { maxRetries: 3 } });
    const id = await client.producer(topic.name).send('job');
    if (move === 'letter') (await consumer.receive())?.nack({ isFinal: true });
    else await failNext(stage, consumer).then(() => consumer.close());
    const redriving = move === 'redrive' ? world.admin.post(redrive) : undefined;
    await world.clock.sleep(afterMs);
    await stage.expect(
      saysState,
      `cancelling during a ${move}`,
      async () => (await client.cancel(topic.name, 'billing', id)) === 'finished',
      'false',
    );
    await Promise.all([redriving, consumer.close(), world.clock.sleep(2000)]);
    const pending = (): Promise<number> =>
      world.admin.get(redrive).then(
        (status) => (status as { pending: number }).pending,
        (error) => (error.status === 404 ? 0 : Promise.reject(error)),
      );
    await stage.expect(staysCancelled, 'the pending letters', pending, '0');
    await stage.expect(staysCancelled, 'the next consumer', () => stage.drain(stage.consumer({ type: 'Shared' })), '');
    await stage.expect(staysCancelled, "the job's state", () => stateIn(world.admin.get(jobPath(stage, id))), 'cancelled');
  };
}

const races = [0, 3, 10, 30].flatMap((afterMs) =>
  (['letter', 'redrive'] as const).map((move) => [`${afterMs} ms into a ${move}`, racing(move, afterMs)]),
);

export const cancelKinds: readonly StepKind[] = [
  cancelJob,
  sceneKind('cancel-answers', 0.5, { 'a job in each state': eachState, 'two redrives': twoRedrives }),
  sceneKind('cancel-races', 0.5, Object.fromEntries(races)),
];
