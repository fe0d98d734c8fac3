import type { TopicName } from '@daybook/proto';
import type { NamespaceChange, TopicCalls } from '../../common/contract/admin-calls.js';
import type { BrokerApi } from '../../common/contract/broker.js';
import { type BodyOf, type CallRequest, resultsOf } from '../../common/contract/calls.js';
import type { Survey } from '../../common/contract/diagnosis.js';
import { topicErrors } from '../../common/contract/errors.js';
import type { ScanRequest } from '../../common/contract/scan.js';
import type { Handlers } from '../routing/peers/peer-messages.js';
import type { Peers } from '../routing/peers/peers.js';
import { Refused } from '../shared/error-mapping.js';
import { type Forwarder, onceMoreWithoutOwner } from '../shared/forward.js';
import { jsonAnswer, textAnswer } from './answer.js';
import type { Call } from './call.js';
import type { PublishAnswer } from './message-publisher.js';
import { type JsonSchema, plainText, type Routes, tells, wrapping } from './route.js';

/*
 * This file holds what the call layer needs beside brokers of release 0.5.0, which lack the feature `topicCalls`.
 * The next release deletes it, and the compiler then points at its uses.
 */

/** Ends a route before it has changed anything, so that another broker serves the request. */
class PassOn extends Error {
  readonly brokerId: string;
  constructor(brokerId: string) {
    super(`broker ${brokerId} serves this request during the upgrade`);
    this.brokerId = brokerId;
  }
}

/** Passes a request on: to the owner of a single topic, or to a broker of release 0.5.0, which reaches all partitions over REST. */
export async function passOnDuringUpgrade(broker: BrokerApi, call: Call, single: TopicName | undefined): Promise<void> {
  const { previousReleaseBrokerId } = broker.features;
  if (previousReleaseBrokerId === undefined || call.caller.through !== undefined) return;
  const brokerId = single === undefined ? previousReleaseBrokerId : (await broker.owner(single)).brokerId;
  if (brokerId !== broker.brokerId) throw new PassOn(brokerId);
}

/** Release 0.5.0 broadcasts by forwarding a request to every broker, and expects only that broker's share. */
export function isFromPreviousRelease(call: Call): boolean {
  return call.caller.through !== undefined;
}

/** Refuses a change that every broker must make, while one of them lacks the call. */
export function requireTopicCalls({ features }: BrokerApi): void {
  if (features.previousReleaseBrokerId !== undefined) throw features.refusal('topicCalls');
}

/** Adds the routes that release 0.5.0 calls, and lets the other routes pass a request on. */
export function withPreviousRelease(routes: Routes, { broker, forwarder }: { broker: BrokerApi; forwarder: Forwarder }): Routes {
  const { cluster } = broker;
  const survey = tells("Describes this broker's topics", plainText, { hide: true });
  routes.add('GET', '/admin/v2/broker-stats/internal/survey', 'known', survey, async (call) => {
    const body = { purpose: call.query.purpose === 'list' ? 'list' : 'problems', identity: call.identity ?? { role: undefined } } as const;
    const surveys: Survey[] = resultsOf(await cluster.everywhere(call, { brokerIds: [broker.brokerId] }).call('survey', body));
    return textAnswer(200, JSON.stringify(surveys[0]));
  });
  return wrapping(
    routes,
    (handler) => (call) =>
      onceMoreWithoutOwner(async () => {
        try {
          return await handler(call);
        } catch (error) {
          if (error instanceof PassOn) return forwarder.rest(call, error.brokerId);
          throw error;
        }
      }),
  );
}

/** `body` describes a `ScanRequest`. */
export function addPartitionScanRoute(routes: Routes, { cluster }: BrokerApi, body: JsonSchema): void {
  const schema = tells("Returns one partition's part of a scan", {}, { body, isRead: true, hide: true });
  routes.add('POST', '/admin/v2/persistent/:tenant/:namespace/:topic/internal/scan', 'consumer', schema, async (call) => {
    const request = call.json<ScanRequest>();
    if (!request) throw new Refused(400, String(body.description));
    return jsonAnswer(await cluster.at({ name: call.topic() }, call).call('topic', 'scan', request));
  });
}

/** Release 0.5.0 has every broker change its own topics of a namespace, by these calls. */
const namespaceChanges = new Map<string, NamespaceChange['kind']>([
  ['clearBacklog', 'skip'],
  ['unsubscribe', 'unsubscribe'],
]);

/** Changes a namespace by those calls while such a broker is live, because it takes a forwarded request for its own share only. */
export async function changeNamespace(broker: BrokerApi, call: Call, change: NamespaceChange): Promise<void> {
  const { admin, brokerId, cluster, features } = broker;
  if (features.previousReleaseBrokerId === undefined) return admin.changeNamespace(change, call);
  const { kind, ...part } = change;
  const others = cluster.everywhere(call, { brokerIds: (await broker.liveBrokers()).filter((id) => id !== brokerId) });
  const askOthers = async (name: string, isCheck: boolean) => resultsOf(await others.call(name as never, { ...part, isCheck } as never));
  if (kind === 'unsubscribe') await askOthers('unsubscribe', true);
  await admin.changeNamespace(change, call, { brokerIds: [brokerId] });
  await askOthers(kind === 'skip' ? 'clearBacklog' : 'unsubscribe', false);
}

/** Turns the peer messages of release 0.5.0 into calls. */
export function previousReleaseHandlers({ admin, brokerId, cluster }: BrokerApi): Handlers {
  return {
    async admin(request) {
      const kind = namespaceChanges.get(request.name);
      if (kind === undefined) return cluster.serve(request);
      const { isCheck, ...part } = request.body as Omit<NamespaceChange, 'kind'> & { isCheck?: boolean };
      if (isCheck) await cluster.serve({ ...request, service: 'broker', name: 'checkNamespace', body: { ...part, kind } });
      else await admin.changeNamespace({ ...part, kind }, request, { brokerIds: [brokerId] });
      return null;
    },
    findLetters: ({ topic, ...body }) => cluster.serve({ service: 'topic', name: 'findLetters', topic, body }),
    storeLetters({ topic, ...body }, attachments) {
      const entries = attachments.map((entry) => entry.toString('base64'));
      return cluster.serve({ service: 'topic', name: 'storeLetters', topic, body: { ...body, entries } });
    },
    transaction: (request) => cluster.serve({ ...request, service: 'transaction' }),
    segment: (request) =>
      cluster.serve('ofGroup' in request ? { ...request, service: 'group', name: request.ofGroup } : { ...request, service: 'segment' }),
  };
}

/** Sends dead letters in the peer messages of release 0.5.0. It returns undefined for any other call, and after the upgrade. */
export function lettersToPreviousRelease(
  { features }: BrokerApi,
  peers: Peers,
  brokerId: string,
  request: CallRequest,
): Promise<unknown> | undefined {
  const { topic, name, body } = request;
  if (features.supports('topicCalls')) return undefined;
  if (name === 'findLetters') return peers.call(brokerId, name, { topic, ...(body as BodyOf<TopicCalls[typeof name]>) });
  if (name !== 'storeLetters') return undefined;
  const { entries, ...letters } = body as BodyOf<TopicCalls[typeof name]>;
  return peers.call(brokerId, name, { topic, ...letters }, { attachments: entries.map((entry) => Buffer.from(entry, 'base64')) });
}

/** Release 0.5.0 sends no `terminatedIndexes`. */
export function terminatedByText(segment: TopicName, { messagePublishResults }: PublishAnswer): number[] {
  const { message } = topicErrors.TERMINATED(segment.full);
  return messagePublishResults.flatMap(({ errorMsg }, at) => (errorMsg === message ? at : []));
}
