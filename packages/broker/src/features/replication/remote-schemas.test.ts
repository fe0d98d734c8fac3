// Level: integration

import t from 'tap';
import { schemaVersionBytes } from '../../common/contract/schemas.ts';
import { type GeoCluster, testClusters } from './testing/test-clusters.ts';

const { a, b } = await testClusters(t, ['a', 'b']);
await a.replicateTo('b');

/** A field is `name` or, with a default, `name?`. */
const record = (fields: string) => ({
  type: 'AVRO',
  schema: JSON.stringify({
    type: 'record',
    name: 'Order',
    fields: fields.split(' ').map((field) => ({ name: field.replace('?', ''), type: 'int', ...(field.endsWith('?') && { default: 0 }) })),
  }),
});
const setStrategy = (cluster: GeoCluster, strategy: string) => cluster.admin('PUT', 'namespaces/geo/shop/schemaCompatibilityStrategy', strategy);

async function upload(cluster: GeoCluster, topic: string, ...versions: string[]): Promise<void> {
  for (const fields of versions) await cluster.admin('POST', `schemas/geo/shop/${topic}/schema`, record(fields));
}

/** Returns the versions that the topic's messages have in the remote cluster. */
async function replicate(topic: string, ...versions: number[]): Promise<number[]> {
  await a.publish(topic, ...versions.map((version) => ({ payload: 'x', schemaVersion: schemaVersionBytes(BigInt(version)) })));
  await a.reaches(topic, 'b');
  return (await b.stored(topic)).map(({ metadata }) => metadata.schemaVersion.at(-1));
}

for (const [strategy, versions] of Object.entries({
  BACKWARD: ['x y z', 'x y', 'x'],
  BACKWARD_TRANSITIVE: ['x y z', 'x y', 'x'],
  FORWARD: ['x', 'x y', 'x y z'],
  FORWARD_TRANSITIVE: ['x', 'x y', 'x y z'],
  FULL: ['x', 'x y?', 'x y'],
  FULL_TRANSITIVE: ['x', 'x y?', 'x y? z?'],
})) {
  t.test(`${strategy}: messages in any order, over partitions and a reload → the remote has the same versions`, async (t) => {
    for (const cluster of [a, b]) await setStrategy(cluster, strategy);
    await a.admin('PUT', `persistent/geo/shop/${strategy}/partitions`, 2);
    await upload(a, strategy, ...versions);
    t.same(await replicate(`${strategy}-partition-0`, 2), [2]);
    await a.admin('PUT', `persistent/geo/shop/${strategy}-partition-0/unload`);
    t.same(await replicate(`${strategy}-partition-1`, 0, 2, 1), [0, 2, 1]);
    t.same(await replicate(`${strategy}-partition-0`, 0), [2, 0]);
  });
}

t.test('an unused version that would make the remote refuse a used one stays behind', async (t) => {
  await setStrategy(a, 'ALWAYS_COMPATIBLE');
  await setStrategy(b, 'FULL');
  await upload(a, 'replaced', 'wrong', 'x');
  t.same(await replicate('replaced', 1), [0]);
  await upload(a, 'ahead', 'x', 'x y?', 'x y');
  await b.topic('ahead');
  await upload(b, 'ahead', 'x y?');
  t.same(await replicate('ahead', 2), [1], 'nothing is added behind the latest version of the remote');
});
