import type { TopicName } from '@daybook/proto';
import { messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { OneJob } from '../../../../admin/operations/one-job.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import { cancelAnswers, jobStates } from '../../../../common/contract/jobs.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { findPartitioned } from '../../../shared/scalable-for-client.ts';
import { requireTopicAdmin } from '../../admit.ts';
import { type Answer, jsonAnswer } from '../../answer.ts';
import { type Call, topicPath } from '../../call.ts';
import { integer, type JsonSchema, objectWith, type Routes, tells, text } from '../../route.ts';
import { patienceMs, type RouteContext, targetsOf } from '../base/route-context.ts';

const details = {
  key: text,
  failures: integer,
  reason: text,
  publishTime: text,
  time: text,
  consumer: text,
  properties: { type: 'object', additionalProperties: text },
  text,
  base64: text,
  size: integer,
  deadLetterTopic: text,
} as const;
const jobDetails: JsonSchema = objectWith({ id: text, state: { enum: jobStates }, ...details }, { missing: Object.keys(details) });

/** One job, by the id that `send` has returned. */
export function addOneJobRoutes(routes: Routes, context: RouteContext): void {
  const shows = tells('Returns a job with its state, properties and payload', jobDetails);
  const cancels = tells('Cancels a job, and returns the state that it had', objectWith({ state: { enum: cancelAnswers } }), {
    isClientUse: true,
    isDestructive: true,
  });
  const runs = tells('Makes a delayed or retrying job due now, or redrives a dead one', objectWith({ state: { enum: jobStates } }));
  const audited = (state: string): Answer => ({ ...jsonAnswer({ state }), audited: { state } });
  routes
    .at(`${topicPath}/subscription/:subscription/jobs/:id`, 'consumer')
    .get('', shows, async (call) => (await jobOf(context, call)).describe())
    .post('/cancel', cancels, async (call) => audited(await (await jobOf(context, call)).cancel()))
    .post('/run', runs, async (call) => {
      const checkRedrive = (topic: TopicName): Promise<void> => requireTopicAdmin(context.broker.gate, call.identity, topic);
      return audited(await (await jobOf(context, call)).run(checkRedrive));
    });
}

async function jobOf(context: RouteContext, call: Call): Promise<OneJob> {
  const { broker, clock } = context;
  const given = call.parameter('id');
  const id = parseAnyMessageId(given);
  if (id === undefined || id.isGap)
    throw new Refused(400, `The job must be ${messageIdForms}. A cursor, or the id -1:-1 of a duplicate whose original is unknown, names no job`);
  if (call.domain !== 'persistent') throw topicErrors.NOT_PERSISTENT('Managing jobs');
  const topic = call.topic();
  const parts = await targetsOf(context, call);
  const isDivided = topic.partition === undefined && parts[0]?.name.partition !== undefined;
  const layout = isDivided ? (await findPartitioned(broker, topic))?.layout : undefined;
  return new OneJob({ broker, clock, requester: call, topic, parts, layout, subscription: call.subscription(), patienceMs }, id, given);
}
