import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

const first = { type: 'JSON', schema: '{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}', properties: { p: 'q' } };
const second = {
  type: 'JSON',
  schema: '{"type":"record","name":"R","fields":[{"name":"a","type":"int"},{"name":"b","type":["null","string"],"default":null}]}',
};
const third = { type: 'JSON', schema: '{"type":"record","name":"R","fields":[]}' };

t.test('REST: schemas get versions, are found again, and are compared with what is there', async (t) => {
  const { base, errors } = await frontEndUnderTest(t);
  const call = async (method: string, path: string, body?: unknown) => {
    const { status, json } = await rest(
      base,
      method,
      `/admin/v2/schemas/public/default/orders/${path}`,
      body === undefined ? undefined : JSON.stringify(body),
    );
    return { status, json };
  };
  t.same(await call('GET', 'schema'), { status: 404, json: { reason: 'Schema not found', code: 'SCHEMA_NOT_FOUND' } });
  t.same(await call('GET', 'schemas'), { status: 200, json: { getSchemaResponses: [] } });
  t.same(await call('POST', 'schema', first), { status: 200, json: { version: { version: 0 } } });
  t.same(await call('POST', 'schema', first), { status: 200, json: { version: { version: 0 } } }, 'the same again is no new version');
  t.match(await call('POST', 'compatibility', third), {
    status: 202,
    json: { compatibility: false, schemaCompatibilityStrategy: 'FULL', reason: String },
  });
  t.match(await call('POST', 'schema', third), { status: 409, json: { reason: /^Incompatible schema: / } });
  t.same(await call('POST', 'schema', second), { status: 200, json: { version: { version: 1 } } });
  t.match(await call('GET', 'schema'), { status: 200, json: { version: 1, type: 'JSON', timestamp: Number, data: second.schema, properties: {} } });
  t.match(await call('GET', 'schema/0'), { status: 200, json: { version: 0, data: first.schema, properties: { p: 'q' } } });
  t.match((await call('GET', 'schema/9')).status, 404);
  t.same(await call('POST', 'version', first), { status: 200, json: { version: 0 } });
  t.same(await call('POST', 'version', { type: 'STRING', schema: '' }), { status: 200, json: { version: -1 } });
  t.match((await call('POST', 'schema', { type: 'JSON', schema: 'not a schema' })).status, 422);

  t.same(await call('DELETE', 'schema'), { status: 200, json: { version: 2 } });
  t.equal((await call('GET', 'schema')).status, 404);
  t.equal((await call('DELETE', 'schema')).status, 404);
  t.same(await call('POST', 'schema', third), { status: 200, json: { version: { version: 3 } } }, 'nothing before the deletion binds the next one');
  t.same(errors, []);
});

t.test('REST: the policy of the topic, else of its namespace, says how a schema may change; with the topic the schema goes', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const send = (method: string, path: string, body?: unknown) =>
    rest(base, method, `/admin/v2/${path}`, body === undefined ? undefined : JSON.stringify(body));
  const schema = 'schemas/public/default/t/schema';
  await send('PUT', 'persistent/public/default/t/partitions', 2);
  await send('POST', schema, first);
  await send('PUT', 'namespaces/public/default/schemaCompatibilityStrategy', 'ALWAYS_INCOMPATIBLE');
  t.equal((await send('POST', schema, second)).status, 409);
  await send('PUT', 'persistent/public/default/t/schemaCompatibilityStrategy', 'ALWAYS_COMPATIBLE');
  t.equal((await send('POST', schema, third)).status, 200);
  t.equal((await send('GET', 'schemas/public/default/t-partition-1/schema')).status, 200, 'partitions have the schema of their topic');
  t.equal((await send('DELETE', 'persistent/public/default/t/partitions')).status, 204);
  t.equal((await send('GET', schema)).status, 404);

  await send('PUT', 'namespaces/public/gone');
  await send('POST', 'schemas/public/gone/t/schema', first);
  t.equal((await send('DELETE', 'namespaces/public/gone')).status, 204);
  await send('PUT', 'namespaces/public/gone');
  t.equal((await send('GET', 'schemas/public/gone/t/schema')).status, 404);
});

t.test('WebSocket: where schemas are enforced, a topic with one takes no producer without', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const topic = 'public/default/strict';
  await rest(base, 'POST', '/admin/v2/namespaces/public/default/schemaValidationEnforced', 'true');
  const before = await TestClient.open(base, `producer/persistent/${topic}`);
  before.socket.terminate();
  await rest(base, 'POST', `/admin/v2/schemas/${topic}/schema`, JSON.stringify(first));
  await t.rejects(TestClient.open(base, `producer/persistent/${topic}`), { message: /refused with 409: .*has a schema/s });
  (await TestClient.open(base, `producer/persistent/${topic}?schemaVersion=0`)).socket.terminate();
  await rest(base, 'POST', '/admin/v2/namespaces/public/default/schemaValidationEnforced', 'false');
  (await TestClient.open(base, `producer/persistent/${topic}`)).socket.terminate();
});
