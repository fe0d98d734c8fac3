// Level: integration

import { readFileSync } from 'node:fs';
import { paths } from '@daybook/metadata';
import { encodeMessage } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { RawClient } from '../../../front-ends/binary/testing/raw-client.ts';
import { frontEndUnderTest, rest } from '../../../front-ends/shared/testing/front-end-under-test.ts';

/** From Pulsar 4.0.8: most global policies of `public/default/g`. */
const recorded = JSON.parse(readFileSync(new URL('./fixtures/policy-event.json', import.meta.url), 'utf8'));
const event = Buffer.from(recorded.event, 'base64');

t.test("Pulsar's policy events → applied once the topic exists, only from a replicator, and only in their own namespace", async (t) => {
  const { base, frontEnd, store } = await frontEndUnderTest(t, { binary: { port: 0 } });
  const call = async (method: string, path: string, body?: string) => (await rest(base, method, `/admin/v2/${path}`, body)).json;
  const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl as string);
  t.teardown(() => client.socket.destroy());
  await client.connect();
  const send = async (producerId: bigint, namespace: string, ...payloads: Buffer[]): Promise<string> => {
    const topic = `public/${namespace}/__change_events`;
    const { type } = await client.ask('PRODUCER', { topic, producerId, requestId: 1n, producerName: 'pulsar.repl.a-->standalone' });
    if (type === 'ERROR') return type;
    const schema = { name: 'events', type: 'AVRO', schemaData: Buffer.from(recorded.schema) } as const;
    const { schemaVersion } = (await client.ask('GET_OR_CREATE_SCHEMA', { topic, requestId: 2n, schema })).command as { schemaVersion: Buffer };
    const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
    const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, schemaVersion, ...lists };
    for (const payload of payloads)
      t.equal((await client.ask('SEND', { producerId, sequenceId: 0n }, encodeMessage({ metadata, payload }))).type, 'SEND_RECEIPT');
    return type;
  };
  const waiting = async (): Promise<number> => (await store.children(paths.policyChanges)).length;
  t.equal(await send(1n, 'default', event), 'ERROR');
  await call('PUT', 'clusters/a', '{}');
  await call('PUT', 'namespaces/public/other');
  await send(2n, 'other', event);
  t.equal(await waiting(), 0);
  await send(3n, 'default', Buffer.from('unreadable'), event);
  const topic = 'persistent/public/default/g';
  await call('PUT', topic);
  await until(async () => (await waiting()) === 0, 'no waiting changes', 20_000);
  const routes = ['messageTTL', 'maxProducers', 'delayedDelivery', 'sub/dispatchRate', 'backlogQuotaMap', 'subscriptionTypesEnabled'];
  t.match(await Promise.all(routes.map((route) => call('GET', `${topic}/${route}?isGlobal=true`))), [
    ...[7, 1000, { active: true, maxDeliveryDelayInMillis: 88 }, { dispatchThrottlingRateInMsg: 5 }, { message_age: { limitTime: 60 } }, ['Shared']],
  ]);
  await call('POST', `${topic}/messageTTL?isGlobal=true`, '70');
  await send(4n, 'default', event);
  t.same([await waiting(), await call('GET', `${topic}/messageTTL?isGlobal=true`)], [0, 70], 'an echo undoes no later change');
  t.same(await call('GET', 'persistent/public/default'), ['persistent://public/default/g']);
});
