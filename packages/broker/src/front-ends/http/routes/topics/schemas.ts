import { schemaStrategy } from '../../../../cluster/policies/schema-strategy.ts';
import type { Schema, SchemaStrategy, StoredSchema } from '../../../../common/contract/schemas.ts';
import { schemaErrors } from '../../../../common/schemas/errors.ts';
import { inWorker } from '../../../../common/workers/in-worker.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { jsonAnswer } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { withoutNullDefinition } from '../../given-messages.ts';
import { force, type JsonSchema, listOf, objectWith, type Routes, tells } from '../../route.ts';
import { largeAnswer } from '../../sliced-json.ts';
import { partitionsOf, type RouteContext } from '../base/route-context.ts';

const one = '/admin/v2/schemas/:tenant/:namespace/:topic';

const texts: JsonSchema = {
  type: ['object', 'null'],
  additionalProperties: { type: 'string' },
  description: 'properties must be an object of strings',
};
const givenSchema: JsonSchema = {
  type: 'object',
  description: 'a schema must be {"type": "AVRO", "schema": "the definition, as a string", "properties": {}}',
  properties: { type: { type: 'string' }, schema: { type: ['string', 'null'] }, properties: texts },
};
const storedSchema: JsonSchema = objectWith({
  version: { type: 'integer' },
  type: { type: 'string' },
  timestamp: { type: 'integer' },
  data: { type: 'string' },
  properties: texts,
});
const versionSchema: JsonSchema = objectWith({ version: { type: 'integer' } });

const versionParameter: JsonSchema = { type: 'object', properties: { version: { type: 'string', pattern: '^-?\\d{1,19}$', title: 'whole number' } } };
const decodedAtOnceMax = 1000;

/** `/admin/v2/schemas`: what the messages of topics look like. */
export function addSchemaRoutes(routes: Routes, context: RouteContext): void {
  const { schemas } = context.broker;
  routes
    .at(one, 'topic user')
    .get('/schema', tells("Returns a topic's latest schema", storedSchema, { isClientUse: true }), async (call) =>
      shown(await schemas.find(call.topic())),
    )
    .get(
      '/schema/:version',
      tells('Returns one schema version', storedSchema, {
        params: versionParameter,
        isClientUse: true,
      }),
      async (call) => shown(await schemas.find(call.topic(), Number(call.parameter('version')))),
    )
    .get('/schemas', tells('Returns all schema versions, oldest first', objectWith({ getSchemaResponses: listOf(storedSchema) })), async (call) =>
      largeAnswer(context, call.topic().tenant, { getSchemaResponses: (await schemas.list(call.topic())).map(shown) }),
    )
    .get('/metadata', tells('Returns the index of schema versions', { description: 'info and index, or an empty body' }), async (call) => {
      // Schemas are in the metadata, and in no ledger.
      const index = (await schemas.list(call.topic())).map(({ version }) => ({ ledgerId: -1, entryId: -1, version }));
      return index.length === 0 ? undefined : { info: index.at(-1), index };
    })
    .post(
      '/version',
      tells('Returns the version of a given schema, or -1 if it is not registered', versionSchema, { body: givenSchema, isClientUse: true }),
      async (call) => ({ version: (await schemas.versionOf(call.topic(), given(call))) ?? -1 }),
    );
  addDecoding(routes, context);
  addChanges(routes, context);
}

function addDecoding(routes: Routes, { broker, clock }: RouteContext): void {
  const body: JsonSchema = { type: 'array', items: { type: 'string' }, description: 'the body must be a list of base64 payloads' };
  const values: JsonSchema = listOf({ type: 'object', description: 'text, or error' });
  routes.add(
    'POST',
    `${one}/schema/:version/decode`,
    'topic user',
    tells('Decodes up to 1,000 payloads of one schema version to text', values, { params: versionParameter, body }),
    async (call) => {
      const payloads = call.json<string[]>() ?? [];
      if (payloads.length > decodedAtOnceMax) throw new Refused(400, `A request may have at most ${decodedAtOnceMax} payloads`);
      const schema = await broker.schemas.find(call.topic(), Number(call.parameter('version')));
      if (schema === undefined) throw schemaErrors.NOT_FOUND();
      return inWorker({ clock, owner: call.topic().tenant }, 'decodeBase64Values', schema, payloads);
    },
  );
}

function addChanges(routes: Routes, context: RouteContext): void {
  const { schemas } = context.broker;
  routes
    .at(one, 'topic admin')
    .post(
      '/schema',
      tells('Registers a schema version, unless it already exists', objectWith({ version: versionSchema }), { body: givenSchema }),
      (call) => withStrategy(context, call, async (strategy) => ({ version: { version: await schemas.add(call.topic(), given(call), strategy) } })),
    )
    .post('/compatibility', { summary: "Checks a schema's compatibility", body: givenSchema, response: { 202: verdictSchema } }, (call) =>
      withStrategy(context, call, async (strategy) => {
        const reason = await schemas.objection(call.topic(), given(call), strategy);
        return jsonAnswer({ compatibility: reason === undefined, schemaCompatibilityStrategy: strategy, reason }, 202);
      }),
    )
    .delete(
      '/schema',
      tells("Deletes a topic's schema; with force, also its older versions", versionSchema, { querystring: force, isDestructive: true }),
      async (call) => {
        const keepsNumbers = call.flag('force') && (await context.broker.admin.mayHaveMessages(call.topic()));
        const version = await schemas.delete(call.topic(), { force: call.flag('force'), keepsNumbers });
        if (version === undefined) throw schemaErrors.NOT_FOUND();
        return { version };
      },
    );
}

const verdictSchema: JsonSchema = objectWith(
  { compatibility: { type: 'boolean' }, schemaCompatibilityStrategy: { type: 'string' }, reason: { type: 'string' } },
  { missing: ['reason'] },
);

/** A schema may exist before its topic. */
async function withStrategy(context: RouteContext, call: Call, act: (strategy: SchemaStrategy) => Promise<object>): Promise<object> {
  const { broker } = context;
  const name = call.topic();
  const namespace = await broker.directory.namespace(name.namespaceName);
  if (namespace === undefined) throw new Refused(404, 'Namespace not found');
  const place = (await partitionsOf(context, name))[0] ?? name;
  return act(schemaStrategy(await broker.directory.topicPolicies(place), namespace));
}

function given(call: Call): Schema {
  const { type = '', schema, properties } = call.json<{ type?: string; schema?: string | null; properties?: Record<string, string> | null }>() ?? {};
  return withoutNullDefinition({ type, data: schema ?? '', properties: properties ?? {} });
}

function shown(schema: StoredSchema | undefined): Record<string, unknown> {
  if (schema === undefined) throw schemaErrors.NOT_FOUND();
  const { version, type, timestampMs: timestamp, data, properties } = schema;
  return { version, type, timestamp, data, properties };
}
