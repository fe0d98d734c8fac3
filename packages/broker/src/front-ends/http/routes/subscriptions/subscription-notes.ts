import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { discards, does, flag, type JsonSchema, query, type Routes, tells } from '../../route.ts';
import { applyTo, askPartitions, mergedAnswer, type RouteContext } from '../base/route-context.ts';
import { propertiesOf, propertiesSchema } from '../base/topic-properties.ts';

const flags: JsonSchema = { type: 'object', additionalProperties: { type: 'boolean' }, description: 'true or false, by topic' };

/** What operators keep with a subscription. */
export function addSubscriptionNotes(routes: Routes, context: RouteContext): void {
  const notesOf = (call: Call) => askPartitions(context, call, 'notes', { subscription: call.subscription() });
  routes
    .at(`${topicPath}/subscription/:subscription`, 'consumer')
    .get('/properties', tells("Returns a subscription's properties", propertiesSchema), async (call) =>
      mergedAnswer(await notesOf(call), ({ properties }) => Object.fromEntries(properties)),
    )
    .put(
      '/properties',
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
    .get('/replicatedSubscriptionStatus', tells('Returns whether a subscription is marked as replicated', flags), async (call) =>
      Object.fromEntries((await notesOf(call)).map(({ partition, result }) => [partition.full, result.isReplicated])),
    )
    .post(
      '/replicatedSubscriptionStatus',
      does('Starts or stops replicating a subscription to the other clusters', {
        body: { type: ['boolean', 'null'], description: 'the body must be true or false' },
      }),
      (call) => applyTo(context, call, { kind: 'annotate', subscription: call.subscription(), isReplicated: call.json() === true }),
    );
}
