// Level: integration

import { setTimeout as sleep } from 'node:timers/promises';
import { decodeMessage, encodeMessage, type MessageMetadata, parseTopicName, partitionOf, type TopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { origin } from '../../common/contract/backups.ts';
import { messagePropertiesMax } from '../../common/rules/message-limits.ts';
import { RawClient } from '../../front-ends/binary/testing/raw-client.ts';
import { frontEndUnderTest, rest, TestClient, type UnderTest } from '../../front-ends/shared/testing/front-end-under-test.ts';

t.setTimeout(240_000);

const messageBytesMax = 900_000;
const kinds = ['persistent', 'non-persistent'] as const;
const keys = [{ key: 'k', value: Buffer.from('v'), metadata: [] }];
const keysParameter = encodeURIComponent(Buffer.from('{"k":{"keyValue":"dg=="}}').toString('base64'));

interface Message {
  readonly payloadBytes?: number;
  readonly properties?: Record<string, string>;
  readonly deliverAtMs?: number;
  readonly isEncrypted?: boolean;
  readonly hasSchema?: boolean;
}

/** A topic with one partition in a namespace of its own, as seen from two brokers. */
interface Place {
  readonly name: TopicName;
  readonly partition: TopicName;
  readonly owner: UnderTest;
  readonly other: UnderTest;
  admin(method: string, path: string, body?: unknown): Promise<void>;
  /** Resolves once the topic has applied it. */
  setPolicy(policy: string, value: unknown): Promise<void>;
}

/** Resolves if the message is confirmed, and rejects with the reason otherwise. */
type Send = (message: Message) => Promise<void>;
/** `claims` describes the producer. A front end that keeps no producer connected does all its work in `Send`. */
type FrontEnd = (t: Test, place: Place, claims: Message) => Promise<Send>;

const first = await frontEndUnderTest(t, { binary: { port: 0 }, config: { maxMessageSize: messageBytesMax } });
const second = await frontEndUnderTest(t, { binary: { port: 0 }, config: { maxMessageSize: messageBytesMax }, cluster: first.cluster });
let placesCount = 0;

async function newPlace(kind: string, local = 't'): Promise<Place> {
  const namespace = `public/n${placesCount++}`;
  const name = parseTopicName(`${kind}://${namespace}/${local}`);
  const partition = partitionOf(name, 0);
  const admin: Place['admin'] = async (method, path, body) => {
    const { status, text } = await rest(first.base, method, `/admin/v2/${path}`, JSON.stringify(body));
    if (status >= 300) throw new Error(`${path}: ${text}`);
  };
  await admin('PUT', `namespaces/${namespace}`);
  await admin('PUT', `${pathOf(name)}/partitions`, 1);
  const [owner, other] = (await first.broker.owner(partition)).isSelf ? [first, second] : [second, first];
  const topic = await owner.broker.topics.load(partition, { create: true });
  const setPolicy: Place['setPolicy'] = async (policy, value) => {
    await until(() => topic.effectivePolicies !== undefined);
    const before = topic.effectivePolicies;
    await admin('POST', `${policy === 'maxMessageSize' ? pathOf(name) : `namespaces/${namespace}`}/${policy}`, value);
    await until(() => topic.effectivePolicies !== before);
    // The topic looks up its schema in the background.
    await sleep(20);
  };
  return { name, partition, owner, other, admin, setPolicy };
}

function pathOf({ full }: TopicName): string {
  return full.replace('://', '/');
}

function entryOf({ payloadBytes = 1, properties = {}, deliverAtMs, isEncrypted, hasSchema }: Message): Buffer {
  const metadata: MessageMetadata = {
    producerName: 'p',
    sequenceId: 0n,
    publishTimeMs: Date.now(),
    replicateTo: [],
    compactedBatchIndexes: [],
    properties: Object.entries(properties).map(([key, value]) => ({ key, value })),
    encryptionKeys: isEncrypted ? keys : [],
    ...(deliverAtMs !== undefined && { deliverAtMs }),
    ...(hasSchema && { schemaVersion: Buffer.alloc(8) }),
  };
  return encodeMessage({ metadata, payload: Buffer.alloc(payloadBytes, 'x') });
}

function membersOf({ payloadBytes = 1, properties, deliverAtMs }: Message, encoding: 'base64' | 'utf8' = 'base64'): object {
  return { payload: Buffer.alloc(payloadBytes, 'x').toString(encoding), properties, deliverAt: deliverAtMs };
}

async function connected(t: Test, { owner }: Place): Promise<RawClient> {
  const client = new RawClient(owner.frontEnd.binary.urls.brokerServiceUrl as string);
  t.teardown(() => client.socket.destroy());
  await client.connect();
  return client;
}

const binary: FrontEnd = async (t, place, { isEncrypted, hasSchema }) => {
  const client = await connected(t, place);
  const expect = (wanted: string, { type, command }: { type: string; command: object }): void => {
    if (type !== wanted) throw new Error(type === 'CLOSE_PRODUCER' ? 'disconnected' : (command as { message: string }).message);
  };
  const schema = hasSchema ? ({ name: 's', type: 'STRING', schemaData: Buffer.alloc(0) } as const) : undefined;
  expect(
    'PRODUCER_SUCCESS',
    await client.ask('PRODUCER', { topic: place.partition.full, producerId: 1n, requestId: 1n, encrypted: isEncrypted, schema }),
  );
  return async (message) => {
    const response = await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(message));
    // The broker sends PONG while it throttles a connection.
    expect('SEND_RECEIPT', response.type === 'PONG' ? await client.next() : response);
  };
};

function webSocket(via: 'owner' | 'other', form: 'single' | 'list'): FrontEnd {
  return async (t, place, { isEncrypted, hasSchema }) => {
    const query = `${isEncrypted ? `encryptionKeys=${keysParameter}` : ''}${hasSchema ? '&schemaVersion=0' : ''}`;
    const client = await TestClient.open(place[via].base, `producer/${pathOf(place.name)}?${query}`);
    t.teardown(() => client.socket.terminate());
    return async (message) => {
      client.send(form === 'list' ? [membersOf(message)] : membersOf(message));
      await until(() => client.frames.length > 0 || client.closed !== undefined);
      if (client.frames.length === 0) throw new Error(`disconnected: ${client.closed?.reason}`);
      const [{ result, errorMsg }] = (await client.take(1)).flat();
      if (result !== 'ok') throw new Error(String(errorMsg));
    };
  };
}

function overRest(via: 'owner' | 'other'): FrontEnd {
  return async (_t, place) => async (message) => {
    const body = JSON.stringify({ messages: [membersOf(message, 'utf8')] });
    const { status, text, json } = await rest(place[via].base, 'POST', `/topics/${pathOf(place.name)}`, body);
    if (status !== 200) throw new Error(text);
    const [{ errorCode, errorMsg }] = (json as { messagePublishResults: { errorCode: number; errorMsg: string }[] }).messagePublishResults;
    if (errorCode !== 0) throw new Error(errorMsg);
  };
}

function moved(subscription: string | undefined): FrontEnd {
  return async (_t, { owner, partition }) =>
    (message) =>
      owner.broker.topics.letterbox.send(partition, { topicName: 'persistent://public/default/source', subscription }, [
        { position: origin, message: decodeMessage(entryOf(message)) },
      ]);
}

const imported: FrontEnd =
  async (_t, { owner: { broker }, partition }) =>
  async (message) => {
    await broker.backups.beginLoad(partition, 'id');
    await broker.backups.append(partition, 'id', 0, [entryOf(message)]).finally(() => broker.backups.cancelLoad(partition));
  };

const frontEnds: Record<string, FrontEnd> = {
  binary,
  WebSocket: webSocket('owner', 'single'),
  'WebSocket list': webSocket('owner', 'list'),
  'WebSocket at a peer': webSocket('other', 'single'),
  REST: overRest('owner'),
  'REST at a peer': overRest('other'),
  import: imported,
  'dead letters': moved('s'),
  redrive: moved(undefined),
};
const persistentOnly = /import|dead letters|redrive/;

function manyProperties(count: number): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, index) => [index.toString(36), '']));
}

interface MessageRule {
  readonly policy?: readonly [string, unknown];
  readonly refused: Message;
  readonly error: RegExp;
  readonly accepted: Message;
  /** The error for a producer that was connected before the policy was set, if it differs. */
  readonly lateError?: RegExp;
  /** Front ends that cannot send the refused message, or the accepted one. */
  readonly cannotRefuse?: RegExp;
  readonly cannotAccept?: RegExp;
}

const messageRules: Record<string, MessageRule> = {
  "the broker's message size": {
    refused: { payloadBytes: messageBytesMax + 1 },
    error: /larger than the limit/,
    accepted: { payloadBytes: messageBytesMax },
  },
  'properties share the message size': {
    refused: { payloadBytes: 500_000, properties: { a: 'x'.repeat(500_000) } },
    error: /together limited to 900000 bytes/,
    accepted: { properties: { a: 'x'.repeat(messageBytesMax) } },
  },
  'the number of properties': {
    refused: { properties: manyProperties(messagePropertiesMax + 1) },
    error: /more than 32768 properties/,
    accepted: { properties: manyProperties(messagePropertiesMax) },
    // The broker's own properties must not make an accepted message invalid.
    cannotRefuse: /dead letters|redrive/,
  },
  maxMessageSize: { policy: ['maxMessageSize', 100], refused: { payloadBytes: 101 }, error: /limit of 100 bytes/, accepted: { payloadBytes: 100 } },
  delayedDelivery: {
    policy: ['delayedDelivery', { active: true, tickTime: 1000, maxDeliveryDelayInMillis: 3_600_000 }],
    refused: { deliverAtMs: Date.now() + 7_200_000 },
    error: /max allowed delivery delay/,
    accepted: { deliverAtMs: Date.now() + 1000 },
    // A moved message loses its delay.
    cannotRefuse: /dead letters|redrive/,
  },
  encryptionRequired: {
    policy: ['encryptionRequired', true],
    refused: {},
    error: /Encryption is required/,
    lateError: /disconnected/,
    accepted: { isEncrypted: true },
    cannotAccept: /REST/,
  },
  schemaValidationEnforced: {
    policy: ['schemaValidationEnforced', true],
    refused: {},
    error: /schemaValidationEnforced/,
    accepted: { hasSchema: true },
    // REST encodes every message with the topic's schema.
    cannotRefuse: /REST/,
  },
};

async function publishedCount({ owner, partition }: Place): Promise<number> {
  const topic = await owner.broker.topics.load(partition, { create: false });
  return partition.domain === 'persistent' ? topic.internalStats().log.numberOfEntries : topic.stats().msgInCounter;
}

for (const [ruleName, rule] of Object.entries(messageRules)) {
  t.test(`${ruleName} → the same on every front end and topic kind, also for connected producers`, async (t) => {
    for (const kind of kinds) {
      for (const [frontEndName, open] of Object.entries(frontEnds)) {
        if (kind !== 'persistent' && (persistentOnly.test(frontEndName) || ruleName === 'maxMessageSize')) continue;
        const label = `${kind}, ${frontEndName}`;
        const place = await newPlace(kind);
        if (kind === 'persistent') await place.admin('PUT', `${pathOf(place.name)}/subscription/keep`);
        if (rule.accepted.hasSchema) await place.owner.broker.schemas.add(place.name, { type: 'STRING', data: '', properties: {} }, 'FULL');
        const sendLate = await open(t, place, {});
        if (rule.policy !== undefined) await place.setPolicy(...rule.policy);
        const connectAndSend = async (message: Message): Promise<void> => (await open(t, place, message))(message);
        if (!rule.cannotRefuse?.test(frontEndName)) {
          const lateError = /binary|WebSocket/.test(frontEndName) ? rule.lateError : undefined;
          await t.rejects(sendLate(rule.refused), lateError ?? rule.error, `${label}: connected before`);
          await t.rejects(connectAndSend(rule.refused), rule.error, `${label}: connected after`);
          t.equal(await publishedCount(place), 0, `${label}: nothing is published`);
        }
        if (rule.cannotAccept?.test(frontEndName)) continue;
        await connectAndSend(rule.accepted);
        t.equal(await publishedCount(place), 1, `${label}: the valid message is published`);
      }
    }
  });
}

t.test('maxProducersPerTopic and system topics → the same on every front end and topic kind', async (t) => {
  for (const kind of kinds) {
    for (const [frontEndName, open] of Object.entries(frontEnds)) {
      if (kind !== 'persistent' && persistentOnly.test(frontEndName)) continue;
      const place = await newPlace(kind);
      const system = parseTopicName(`${kind}://${place.name.namespaceName}/x__transaction_pending_ack`);
      const connectAndSend = async (to: Place): Promise<void> => (await open(t, to, {}))({});
      const owner = (await first.broker.owner(system)).isSelf ? first : second;
      await t.rejects(connectAndSend({ ...place, owner, name: system, partition: system }), /system topic|not found/, `${kind}, ${frontEndName}`);
      t.equal(await owner.broker.topics.exists(system), false);
      // An import disconnects the other producers.
      if (frontEndName === 'import') continue;
      const send = await binary(t, place, {});
      await place.setPolicy('maxProducersPerTopic', 1);
      await t.rejects(connectAndSend(place), /max producers limit/, `${kind}, ${frontEndName}`);
      await send({});
    }
  }
});

t.test('a producer that claims to encrypt sends a plain message → only that message is refused', async (t) => {
  for (const kind of kinds) {
    const place = await newPlace(kind);
    await place.setPolicy('encryptionRequired', true);
    const send = await binary(t, place, { isEncrypted: true });
    await t.rejects(send({}), /Encryption is required/);
    await send({ isEncrypted: true });
    await t.rejects((await overRest('owner')(t, place, {}))({}), /Encryption is required/);
    t.equal(await place.owner.broker.schemas.find(place.name), undefined, 'a refused REST request adds no schema');
  }
});

t.test('a restore → stores what the policies would refuse today', async (t) => {
  const place = await newPlace('persistent');
  await place.setPolicy('encryptionRequired', true);
  const { backups } = place.owner.broker;
  await backups.skipLedgerIds(1);
  await backups.beginTopicRestore(place.partition, 'id', { properties: [] });
  const entries = [{ position: { ledgerId: 0, entryId: 0 }, payload: entryOf({}) }];
  await backups.restoreEntries(place.partition, 'id', { reached: origin, entries }, true);
  t.match(await backups.loadStatus(place.partition), { entriesCount: 1 });
});

t.test('publishRate → slows the producers of both topic kinds', async (t) => {
  for (const kind of kinds) {
    const place = await newPlace(kind);
    const send = await binary(t, place, {});
    await place.setPolicy('publishRate', { publishThrottlingRateInMsg: 5, publishThrottlingRateInByte: -1 });
    const startMs = performance.now();
    for (let count = 0; count < 12; count++) await send({});
    t.ok(performance.now() - startMs > 900, kind);
  }
});

/** Resolves with a function that tells whether the consumer is still connected. */
type Subscribe = (t: Test, place: Place, subscription: string) => Promise<() => boolean>;

function overWebSocket(via: 'owner' | 'other'): Subscribe {
  return async (t, place, subscription) => {
    const client = await TestClient.open(place[via].base, `consumer/${pathOf(place.name)}/${subscription}?subscriptionType=Shared&consumerName=c`);
    t.teardown(() => client.socket.terminate());
    return () => client.closed === undefined;
  };
}

const consumerFrontEnds: Record<string, Subscribe> = {
  async binary(t, place, subscription) {
    const client = await connected(t, place);
    const ids = { consumerId: 1n, requestId: 1n };
    const { type, command } = await client.ask('SUBSCRIBE', {
      topic: place.partition.full,
      subscription,
      subType: 'Shared',
      consumerName: 'c',
      ...ids,
    });
    if (type === 'ERROR') throw new Error(command.message);
    return () => client.frames.length === 0;
  },
  WebSocket: overWebSocket('owner'),
  'WebSocket at a peer': overWebSocket('other'),
};

const consumerRules: readonly (readonly [policy: string, value: unknown, subscription: string, error: RegExp])[] = [
  ['maxConsumersPerTopic', 1, 'other', /Topic reached max consumers/],
  ['maxConsumersPerSubscription', 1, 'first', /Subscription reached max consumers/],
  ['maxSubscriptionsPerTopic', 1, 'other', /maximum number of subscriptions/],
  ['subscriptionTypesEnabled', ['Exclusive'], 'first', /doesn't support Shared/],
  ['subscribeRate', { subscribeThrottlingRatePerConsumer: 1, ratePeriodInSecond: 600 }, 'first', /subscribe rate limit/],
];

t.test('consumer rules and reserved names → the same on every front end and topic kind, and connected consumers stay', async (t) => {
  for (const kind of kinds) {
    for (const [frontEndName, subscribe] of Object.entries(consumerFrontEnds)) {
      for (const [policy, value, subscription, error] of consumerRules) {
        const place = await newPlace(kind);
        const isConnected = await subscribe(t, place, 'first');
        await place.setPolicy(policy, value);
        if (policy === 'subscribeRate') await subscribe(t, place, subscription);
        await t.rejects(subscribe(t, place, subscription), error, `${kind}, ${frontEndName}: ${policy}`);
        t.ok(isConnected());
      }
      const place = await newPlace(kind);
      for (const name of ['__compaction', '__dead_letters', 'pulsar.dedup', 'pulsar.repl.east'])
        await t.rejects(subscribe(t, place, name), /reserved by the broker/, `${kind}, ${frontEndName}: ${name}`);
    }
  }
  t.same([...first.errors, ...second.errors], []);
});
