import { textOfDone } from '../../shared/forward.js';
import { type Answer, jsonAnswer } from '../answer.js';
import type { Call } from '../call.js';
import { discards, does, flag, type JsonSchema, query, type Routes, tells } from '../route.js';
import { applyTo, onTopic, type RouteContext } from './route-context.js';
import { propertiesOf, propertiesSchema } from './topic-properties.js';

const one = '/admin/v2/persistent/:tenant/:namespace/:topic/subscription/:subscription';
const flags: JsonSchema = { type: 'object', additionalProperties: { type: 'boolean' }, description: 'true or false, by topic' };

/** What operators keep with a subscription. */
export function addSubscriptionNotes(routes: Routes, context: RouteContext): void {
  routes
    .add('GET', `${one}/properties`, 'consumer', tells("Returns a subscription's properties", propertiesSchema), (call) =>
      onTopic(context, call, call.topic(), ({ storage }) => jsonAnswer(Object.fromEntries(storage.notesOf(call.subscription()).properties))),
    )
    .add(
      'PUT',
      `${one}/properties`,
      'consumer',
      discards("Replaces a subscription's properties; a new filter needs discard=true to drop unconsumed messages", {
        querystring: query({ discard: flag }),
        body: propertiesSchema,
      }),
      (call) =>
        applyTo(context, call, {
          kind: 'annotate',
          subscription: call.subscription(),
          properties: [...propertiesOf(call)],
          mayDiscard: call.flag('discard'),
        }),
    )
    .add('GET', `${one}/replicatedSubscriptionStatus`, 'consumer', tells('Returns whether a subscription is marked as replicated', flags), (call) =>
      statusOf(context, call),
    )
    .add(
      'POST',
      `${one}/replicatedSubscriptionStatus`,
      'consumer',
      does('Starts or stops replicating a subscription to the other clusters', {
        body: { type: ['boolean', 'null'], description: 'the body must be true or false' },
      }),
      (call) => applyTo(context, call, { kind: 'annotate', subscription: call.subscription(), isReplicated: call.json() === true }),
    );
}

/** By topic: for a partitioned one that is each partition. */
async function statusOf(context: RouteContext, call: Call): Promise<Answer> {
  const answer = await onTopic(context, call, call.topic(), ({ name, storage }) =>
    jsonAnswer({ [name.full]: storage.notesOf(call.subscription()).isReplicated }),
  );
  const { partitions, ...own } = JSON.parse(await textOfDone(answer)) as { partitions?: Record<string, Record<string, boolean>> };
  return jsonAnswer(Object.assign(own, ...Object.values(partitions ?? {})));
}
