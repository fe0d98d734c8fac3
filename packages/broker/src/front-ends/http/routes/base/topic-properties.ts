import { Unreadable } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { atOwner, does, type JsonSchema, query, type Routes, tells, text } from '../../route.ts';
import { partitionsOf, type RouteContext, singleTopic } from './route-context.ts';

const path = `${topicPath}/properties`;

export const propertiesSchema: JsonSchema = {
  type: ['object', 'null'],
  description: 'the properties of a topic must be a JSON object of strings',
  additionalProperties: { not: { type: ['object', 'array', 'null'] } },
};

/** Texts that users keep with a topic. PUT adds to what is there, DELETE takes one key away. */
export function addTopicProperties(routes: Routes, context: RouteContext): void {
  routes.add('GET', path, 'topic user', tells("Returns a topic's properties", propertiesSchema, atOwner), async (call) => {
    const name = call.topic();
    const whole = (await partitionsOf(context, name)).length > 0 ? await context.broker.partitionedTopics.find(name) : undefined;
    return Object.fromEntries((whole ?? (await singleTopic(context, call))).properties);
  });
  routes
    .at(path, 'topic admin')
    .put('', does('Adds or updates topic properties', { ...atOwner, body: propertiesSchema }), (call) => {
      const given = propertiesOf(call);
      return change(context, call, (properties) => {
        for (const [key, value] of given) properties.set(key, value);
      });
    })
    .delete('', does('Deletes a topic property', { ...atOwner, querystring: query({ key: text }) }), (call) => {
      const key = call.query.key;
      if (key === undefined || key === '') throw new Unreadable('the key parameter is required: DELETE .../properties?key=NAME');
      return change(context, call, (properties) => properties.delete(key));
    });
}

/** Those of a partitioned topic are its own, and not its partitions'. */
async function change(context: RouteContext, call: Call, act: (properties: Map<string, string>) => void): Promise<void> {
  const name = call.topic();
  if ((await partitionsOf(context, name)).length > 0) return context.broker.partitionedTopics.setProperties(name, act);
  const topic = await singleTopic(context, call);
  const changed = new Map(topic.properties);
  act(changed);
  if (changed.size !== topic.properties.size || [...changed].some(([key, value]) => topic.properties.get(key) !== value)) {
    await topic.setProperties(act);
  }
}

export function propertiesOf(call: Call): ReadonlyMap<string, string> {
  return textsOf(call.json<Record<string, unknown>>() ?? {});
}

export function textsOf(properties: Readonly<Record<string, unknown>>): ReadonlyMap<string, string> {
  return new Map(Object.entries(properties).map(([key, value]) => [key, String(value)]));
}
