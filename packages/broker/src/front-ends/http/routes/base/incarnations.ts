import type { Deletion } from '../../../../admin/operations/cluster-admin.ts';
import { directoryTag, topicTag } from '../../../../admin/operations/incarnation-tags.ts';
import type { Action } from '../../../../common/contract/admin-calls.ts';
import type { Call } from '../../call.ts';
import { namespacePath } from '../../call.ts';
import { flag, type JsonSchema, query, type RouteSchema, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from './route-context.ts';

export const namespaceDeletionQuery: JsonSchema = query({ force: flag, incarnation: text });
/** The query of a route that deletes a topic or subscription. */
export const deletionQuery: JsonSchema = query({ force: flag, incarnation: text, ifConsumed: flag });

export function deletionOf(call: Call): Deletion {
  return { force: call.flag('force'), tag: call.query.incarnation, ifConsumed: call.flag('ifConsumed') };
}

/** Only such a deletion needs a setting. A caller that names the incarnation has looked at its target, and could delete the contents one by one. */
export function isForcedByName(call: Call): boolean {
  return call.flag('force') && call.query.incarnation === undefined;
}

export function unsubscribeAction(call: Call): Action {
  const { force: isForced, tag, ifConsumed = false } = deletionOf(call);
  return { kind: 'unsubscribe', subscription: call.subscription(), isForced, tag, ifConsumed };
}

/** Daybook's own routes. They return what a deletion takes as `incarnation`. */
export function addIncarnationRoutes(routes: Routes, { broker }: RouteContext): void {
  const topic = '/admin/v2/persistent/:tenant/:namespace/:topic';
  const schemaFor = (kind: string): RouteSchema =>
    tells(`Returns the id that tells a ${kind} from a later one of the same name`, query({ incarnation: text }));
  routes
    .add('GET', '/admin/v2/tenants/:tenant/incarnation', 'superuser', schemaFor('tenant'), async (call) => ({
      incarnation: await directoryTag(broker, call.tenant()),
    }))
    .add('GET', `${namespacePath}/incarnation`, 'tenant admin', schemaFor('namespace'), async (call) => ({
      incarnation: await directoryTag(broker, call.namespaceName()),
    }))
    .add('GET', `${topic}/incarnation`, 'topic user', schemaFor('topic'), async (call) => ({
      incarnation: await topicTag(broker, call.topic(), undefined),
    }))
    .add('GET', `${topic}/subscription/:subscription/incarnation`, 'consumer', schemaFor('subscription'), async (call) => ({
      incarnation: await topicTag(broker, call.topic(), call.subscription(), call),
    }));
}
