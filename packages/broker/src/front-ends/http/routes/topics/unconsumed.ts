import { topicPath } from '../../call.ts';
import { type JsonSchema, objectWith, type Routes, tells } from '../../route.ts';
import { askPartitions, type RouteContext } from '../base/route-context.ts';

const countSchema: JsonSchema = objectWith(
  { topic: { type: 'string' }, count: { type: 'integer' }, keptBy: { type: 'array', items: { enum: ['retention', 'compaction', 'unreceived'] } } },
  { missing: ['topic', 'keptBy'] },
);

/** Lets a tool show what a deletion would discard. */
export function addUnconsumedRoute(routes: Routes, context: RouteContext): void {
  const schema = tells("Counts a topic's unconsumed messages: the largest backlog, or the pending dead letters", countSchema);
  routes.add('GET', `${topicPath}/unconsumed`, 'topic user', schema, async (call) => {
    const counts = await askPartitions(context, call, 'unconsumedCount', {});
    const unconsumed = { topic: call.topic().full, count: counts.reduce((sum, { result }) => sum + result, 0) };
    if (!context.broker.features.supports('keptBy')) return unconsumed;
    const keepers = await askPartitions(context, call, 'keptBy', {});
    return { ...unconsumed, keptBy: [...new Set(keepers.flatMap(({ result }) => result))] };
  });
}
