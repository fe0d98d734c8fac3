import { textOfDone } from '../../shared/forward.js';
import { type Answer, jsonAnswer } from '../answer.js';
import type { Call } from '../call.js';
import { type JsonSchema, type Routes, tells } from '../route.js';
import { onTopic, type RouteContext } from './route-context.js';

const countSchema: JsonSchema = { type: 'object', properties: { topic: { type: 'string' }, count: { type: 'integer' } }, required: ['count'] };

/** Lets a tool show what a deletion would discard. */
export function addUnconsumedRoute(routes: Routes, context: RouteContext): void {
  const schema = tells("Counts a topic's unconsumed messages: the largest backlog, or the pending dead letters", countSchema);
  routes.add('GET', '/admin/v2/persistent/:tenant/:namespace/:topic/unconsumed', 'topic user', schema, (call) => unconsumed(context, call));
}

async function unconsumed(context: RouteContext, call: Call): Promise<Answer> {
  // The name keeps equal counts of several partitions from being merged into one.
  const answer = await onTopic(context, call, call.topic(), ({ name, storage }) =>
    jsonAnswer({ topic: name.full, count: storage.unconsumedCount() }),
  );
  const { partitions = {}, count = 0 } = JSON.parse(await textOfDone(answer)) as { partitions?: Record<string, { count: number }>; count?: number };
  return jsonAnswer({ topic: call.topic().full, count: Object.values(partitions).reduce((sum, one) => sum + one.count, count) });
}
