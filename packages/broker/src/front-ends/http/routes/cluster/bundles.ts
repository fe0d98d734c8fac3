import { parseTopicName, partitionedTopicOf, type TopicName, topicHash } from '@daybook/proto';
import { inSlices } from '@daybook/runtime/internal';
import { passes } from '../../../../cluster/auth/passes.ts';
import { type Bundles, bundleOf, bundlesOf, checkBundle, splitBundle } from '../../../../cluster/policies/bundles.ts';
import type { NamespaceChange, NamespacePart } from '../../../../common/contract/admin-calls.ts';
import { resultsOf } from '../../../../common/contract/calls.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { requireSuperuser } from '../../admit.ts';
import type { Call } from '../../call.ts';
import { namespacePath } from '../../call.ts';
import { discards, does, flag, object, query, type Routes, tells, text } from '../../route.ts';
import { type RouteContext, requireNamespace } from '../base/route-context.ts';
import { namesWhere } from '../base/topic-names.ts';

const ways = ['range_equally_divide', 'topic_count_equally_divide', 'specified_positions_divide', 'flow_or_qps_equally_divide'];

/** What concerns all topics of a namespace, or of one of its bundles: the brokers that serve them do it. */
export function addBundleRoutes(routes: Routes, context: RouteContext): void {
  const unload = does('Unloads topics, so that they are assigned to brokers again', {
    querystring: query({ destinationBroker: text }),
  });
  const clear = discards('Clears the backlog of the matching subscriptions');
  const forget = discards('Deletes the named subscription from each topic');
  for (const [path, bundleIn] of [
    [namespacePath, () => undefined],
    [`${namespacePath}/:bundle`, (call: Call) => call.parameter('bundle')],
  ] as const) {
    const changing = (kind: NamespaceChange['kind']) => async (call: Call) => {
      const subscription = kind === 'skip' && call.parameter('subscription') === '' ? undefined : call.subscription();
      const bundle = await existing(context, call, bundleIn(call));
      await context.broker.admin.operations.namespaces.change({ kind, namespaceName: call.namespaceName(), bundle, subscription }, call);
    };
    routes
      .at(path, 'tenant admin')
      .put('/unload', unload, (call) => unloadAll(context, call, bundleIn(call)))
      .post('/clearBacklog', clear, changing('skip'))
      .post('/clearBacklog/:subscription', clear, changing('skip'))
      .post('/unsubscribe/:subscription', forget, changing('unsubscribe'));
  }
  const splitting = query({ unload: flag, splitAlgorithmName: text });
  routes
    .add('PUT', `${namespacePath}/:bundle/split`, 'superuser', does('Splits a bundle', { querystring: splitting, body: {} }), (call) =>
      split(call, context),
    )
    .add(
      'GET',
      `${namespacePath}/:bundle/topicHashPositions`,
      'tenant admin',
      tells("Returns the hash positions of a bundle's topics", object('hashes by topic'), { querystring: query({ topics: text }) }),
      async (call) => {
        const bundle = (await existing(context, call, call.parameter('bundle'))) as string;
        const asked = new Set(call.values('topics').map((name) => parseTopicName(name).full));
        const names = (await topicsIn(context, call, bundle)).filter(
          (name) => asked.size === 0 || asked.has(name.full) || asked.has(partitionedTopicOf(name).full),
        );
        const hashes = Object.fromEntries(names.map((name) => [name.full, topicHash(name)]));
        return { namespace: call.namespaceName(), bundle, topicHashPositions: hashes };
      },
    );
}

/** Only a superuser's call changes where a bundle is served. */
async function unloadAll(context: RouteContext, call: Call, asked: string | undefined): Promise<void> {
  const { gate } = context.broker;
  if (call.query.destinationBroker !== undefined) await requireSuperuser(gate, call.identity);
  const bundle = await existing(context, call, asked);
  if (bundle !== undefined && (await passes(gate, 'superuser', call.identity, {}))) await place(context, call, bundle);
  return unloadEverywhere(context, call, { namespaceName: call.namespaceName(), bundle });
}

/** Says where a bundle is served from now on; without a destination its hash decides again. */
async function place({ broker }: RouteContext, call: Call, bundle: string): Promise<void> {
  const brokerId = call.query.destinationBroker;
  const name = `${call.namespaceName()}/${bundle}`;
  if (brokerId === undefined) await broker.directory.bundlePlaces.delete(name);
  else if ((await broker.liveBrokers()).includes(brokerId)) await broker.directory.bundlePlaces.set(name, { brokerId });
  else throw new Refused(412, `${brokerId} is not an active broker; active brokers: ${(await broker.liveBrokers()).join(', ')}`);
}

/** A bundle is a part of the hash space, so there is nothing to delete; Pulsar's tools ask all the same. */
export async function deleteBundle(call: Call, context: RouteContext): Promise<void> {
  const bundle = (await existing(context, call, call.parameter('policy'))) as string;
  if ((await topicsIn(context, call, bundle)).length > 0) throw new Refused(409, 'Cannot delete non empty bundle');
}

async function existing(context: RouteContext, call: Call, bundle: string | undefined): Promise<string | undefined> {
  const policies = await requireNamespace(context.broker, call.namespaceName());
  if (bundle !== undefined) checkBundle(bundle, call.namespaceName(), bundlesOf(policies, 1));
  return bundle?.toLowerCase();
}

async function unloadEverywhere({ broker }: RouteContext, call: Call, part: NamespacePart): Promise<void> {
  resultsOf(await broker.cluster.everywhere(call).call('unload', part));
}

async function topicsIn({ broker, clock }: RouteContext, call: Call, bundle: string): Promise<TopicName[]> {
  const bundles = bundlesOf(await requireNamespace(broker, call.namespaceName()), 1);
  const names = await broker.topics.list(call.namespaceName());
  const isInBundle = (name: TopicName): boolean => bundleOf(name, bundles) === bundle;
  return inSlices(clock, call.parameter('tenant'), namesWhere(names, isInBundle));
}

/** New topics fall into the new bundles at once; those that are loaded follow, as they are served anew. */
async function split(call: Call, context: RouteContext): Promise<void> {
  const { directory } = context.broker;
  const namespaceName = call.namespaceName();
  const bundle = (await existing(context, call, call.parameter('bundle'))) as string;
  const way = call.query.splitAlgorithmName ?? 'range_equally_divide';
  if (!ways.includes(way)) throw new Refused(412, `Unsupported namespace bundle split algorithm, supported algorithms are [${ways.join(', ')}]`);
  const at = await whereToSplit(call, context, { way, bundle });
  await directory.updateNamespace(namespaceName, (before) => {
    const bundles: Bundles = bundlesOf(before, 1);
    checkBundle(bundle, namespaceName, bundles);
    return { ...before, bundles: splitBundle(bundles, bundle, at) };
  });
  return unloadEverywhere(context, call, { namespaceName, bundle });
}

async function whereToSplit(call: Call, context: RouteContext, { way, bundle }: { way: string; bundle: string }): Promise<number[]> {
  const asked = call.json<unknown>();
  if (way === 'specified_positions_divide') {
    if (Array.isArray(asked) && asked.every((position) => typeof position === 'number')) return asked;
    throw new Refused(400, 'the body must be a list of hash positions, as returned by topicHashPositions');
  }
  const [lower = 0, upper = 0] = bundle.split('_').map(Number);
  const hashes = way === 'range_equally_divide' ? [] : (await topicsIn(context, call, bundle)).map(topicHash).sort((a, b) => a - b);
  const left = hashes[Math.floor(hashes.length / 2) - 1];
  const right = hashes[Math.floor(hashes.length / 2)];
  return [left === undefined || right === undefined ? Math.ceil((lower + upper) / 2) : Math.ceil((left + right) / 2)];
}
