import { batchMessagesMax, messageMetadataBytesMax, type Position, type TopicName } from '@daybook/proto';
import { z } from 'zod';
import { decodePage, decodePayloads, encodePage } from '../../../../admin/backup/page-format.ts';
import { backupErrors } from '../../../../common/contract/backups.ts';
import type { Rule } from '../../../../common/contract/gate.ts';
import { withReadMemory } from '../../../../common/memory/message-memory.ts';
import { recordName } from '../../../../features/subscriptions/jobs/job-records.ts';
import { answerWith } from '../../answer.ts';
import type { Call } from '../../call.ts';
import type { Handler } from '../../route.ts';
import { atOwner, done, type RouteSchema, type Routes } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';

const root = '/admin/v2/backup';
/** Only superusers send definitions and cursors. */
const stateBytesMax = 256 * 1024 * 1024;
const entriesBytesMax = 8 * 1024 * 1024;

function requestShapes() {
  const count = z.int().min(0);
  const pairs = z.array(z.tuple([z.string(), z.string()]));
  const numberPairs = z.array(z.tuple([z.string(), z.string().regex(/^-?\d{1,19}$/)]));
  const position = z
    .string()
    .regex(/^-?\d{1,16}:-?\d{1,16}$/)
    .transform((text) => text.split(':').map(Number))
    .transform(([ledgerId, entryId]) => ({ ledgerId, entryId }) as Position);
  const ids = z.object({ ledgerId: z.int().min(-1), entryId: z.int().min(-1) }).transform((given) => given as Position);
  const failure = z
    .object({ count, reason: z.string(), isFinal: z.boolean(), isDue: z.boolean(), untilMs: z.number(), key: z.string(), size: count })
    .partial();
  const indexes = z.array(count.max(batchMessagesMax));
  const batchPart = z.object({ batchIndexes: indexes.exactOptional(), batchSize: count.max(batchMessagesMax).exactOptional() });
  const cursor = z.object({
    name: z.string().min(1),
    markDelete: ids,
    acknowledged: z.array(z.tuple([ids, ids])),
    batches: z.array(z.tuple([ids, indexes])),
    properties: numberPairs,
    notes: pairs,
    attempts: z.array(z.tuple([z.string().regex(recordName), failure])).optional(),
    cancellations: z.array(z.tuple([z.string().regex(/^!\d+:\d+(:\d{1,7})?$/), z.string().regex(/^\d+,\d{1,7},[01]$/)])).optional(),
    committed: z.array(z.object({ message: z.intersection(ids, batchPart), isCumulative: z.boolean() })).optional(),
  });
  const ledgerId = count.max(2 ** 53 - 2 ** 45);
  return {
    ledgerId,
    change: z.object({ expected: z.string(), text: z.string() }),
    flag: z.boolean(),
    schema: z.object({ version: count, timestampMs: count, type: z.string().min(1), data: z.string(), properties: z.record(z.string(), z.string()) }),
    id: z.string().regex(/^[\w-]{1,80}$/),
    offset: z.coerce.number().pipe(count),
    range: z.object({ created: z.string(), after: position, upTo: position, isCompacted: z.stringbool() }),
    since: z.object({ replayAfter: position, end: position }),
    keysPage: z.object({ upTo: position, page: z.coerce.number().pipe(count).optional() }),
    keys: z.string().refine((lines) => lines.replaceAll(/[\w-]+ \w+ [\d:]*\n/gy, '') === '', 'expected lines of keys'),
    definitions: z.object({
      clusterName: z.string().min(1),
      records: pairs,
      clusterId: z.string().optional(),
      nextLedgerId: ledgerId.optional(),
      topics: z.array(z.string()).optional(),
      scope: z.object({ namespace: z.string(), topic: z.string().optional() }).optional(),
    }),
    topic: z.object({ properties: pairs, lastTrimmed: ids.optional() }),
    isLast: z.stringbool(),
    completed: z.object({ id: z.string().max(80), location: z.string().max(4096) }),
    state: z.object({ cursors: z.array(cursor), sequenceIds: numberPairs, isTerminated: z.boolean() }),
  };
}

type Shapes = ReturnType<typeof requestShapes>;
let shapes: Shapes | undefined;

function checked<K extends keyof Shapes>(what: K, value: unknown): z.output<Shapes[K]> {
  shapes ??= requestShapes();
  const { data, error } = shapes[what].safeParse(value);
  const [issue] = error?.issues ?? [];
  if (issue !== undefined) throw backupErrors.INVALID(`${[what, ...issue.path].join('.')}: ${issue.message}`);
  return data as z.output<Shapes[K]>;
}

function bodyOf<K extends keyof Shapes>(what: K, call: Call): z.output<Shapes[K]> {
  try {
    return checked(what, JSON.parse(call.body.toString()));
  } catch (error) {
    throw error instanceof SyntaxError ? backupErrors.INVALID('the body is not JSON') : error;
  }
}

/** An Apache bookie closes its connection on an entry that is too large, which would interrupt every topic. */
function checkSizes(entries: Buffer[], call: Call, { messageBytesMax }: RouteContext): Buffer[] {
  const oversized = entries.find(({ length }) => length > messageBytesMax + messageMetadataBytesMax);
  if (oversized !== undefined) throw backupErrors.ENTRY_TOO_LARGE(call.topic().full, oversized.length, messageBytesMax);
  return entries;
}

/** The protocol of `daybook backup`, `restore`, `export`, `import` and `migrate`. It is not part of the public REST API. */
export function addBackupRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const add = (method: string, path: string, rule: Rule, act: Handler, place: Pick<RouteSchema, 'ownerOf'> = {}): void => {
    const bodyBytesMax = rule === 'superuser' ? stateBytesMax : entriesBytesMax;
    const schema = { summary: 'Backup protocol', hide: true, response: { 200: {}, 204: done }, bodyBytesMax, ...place };
    routes.add(method, `${root}/${path}`, rule, schema, act);
  };
  const addOfTopic = (method: string, path: string, rule: Rule, act: (name: TopicName, call: Call) => Promise<unknown>): void =>
    add(method, `persistent/:tenant/:namespace/:topic/${path}`, rule, (call) => act(call.topic(), call), atOwner);
  const id = (call: Call): string => checked('id', call.parameter('id'));
  const { backups } = broker;

  add('GET', 'definitions', 'superuser', () => backups.definitions());
  add('GET', 'target', 'superuser', async () => {
    // One broker's address stands for the cluster only if there is no other.
    const [only, ...others] = await broker.liveBrokers();
    const urls = only === undefined || others.length > 0 ? undefined : (await broker.brokers.binaryAddressesOf(only))?.own;
    return { clusterId: await backups.history.clusterId(), clusterName: broker.clusterName, urls };
  });
  add('PUT', 'completed', 'superuser', (call) => backups.history.record(bodyOf('completed', call)));
  add('PUT', 'restore/:id', 'superuser', (call) => backups.beginRestore(id(call), bodyOf('definitions', call)));
  add('DELETE', 'restore', 'superuser', () => backups.finishRestore());
  add('PUT', 'ledger-ids', 'superuser', (call) => backups.skipLedgerIds(bodyOf('ledgerId', call)));
  add('GET', 'migrations/:id', 'superuser', (call) => backups.migrations.read(id(call)));
  add('PUT', 'migrations/:id/:key', 'superuser', (call) =>
    backups.migrations.replace(id(call), checked('id', call.parameter('key')), bodyOf('change', call)),
  );
  add('PUT', 'namespaces/:tenant/:namespace/cut-over', 'superuser', (call) =>
    backups.migrations.setCuttingOver(call.namespaceName(), bodyOf('flag', call)),
  );
  add('PUT', 'persistent/:tenant/:namespace/:topic/schema', 'superuser', (call) => broker.schemas.adopt(call.topic(), bodyOf('schema', call)));
  addOfTopic('DELETE', 'empty', 'superuser', (name) => backups.deleteEmpty(name));
  addOfTopic('PUT', 'restore/:id/start', 'superuser', (name, call) => backups.beginTopicRestore(name, id(call), bodyOf('topic', call)));
  addOfTopic('PUT', 'restore/:id/entries', 'superuser', (name, call) => {
    const page = decodePage(call.body);
    checkSizes(
      page.entries.map(({ payload }) => payload),
      call,
      context,
    );
    return backups.restoreEntries(name, id(call), page, checked('isLast', call.query.isLast));
  });
  addOfTopic('PUT', 'restore/:id/keys', 'superuser', (name, call) => backups.restoreKeys(name, id(call), checked('keys', call.body.toString())));
  addOfTopic('DELETE', 'restore/:id', 'superuser', (name, call) => backups.deleteUnfinished(name, id(call)));
  addOfTopic('PUT', 'restore/:id/end', 'superuser', (name, call) => backups.finishLoad(name, id(call), bodyOf('state', call)));

  addOfTopic('PUT', 'holds/:id', 'topic admin', (name, call) => backups.hold(name, id(call)));
  addOfTopic('DELETE', 'holds/:id', 'topic admin', (name, call) => backups.release(name, id(call)));
  addOfTopic('GET', 'start', 'topic admin', (name) => backups.start(name));
  addOfTopic('GET', 'end', 'topic admin', (name, { query }) => backups.end(name, query.end === undefined ? undefined : checked('since', query)));
  addOfTopic('GET', 'keys', 'superuser', (name, call) => {
    const { upTo, page } = checked('keysPage', call.query);
    return backups.readKeys(name, upTo, page);
  });
  addOfTopic('GET', 'entries', 'topic admin', async (name, call) => {
    const page = await withReadMemory(broker.memory, name.tenant, () => backups.read(name, checked('range', call.query)).then(encodePage));
    return answerWith(200, { 'content-type': 'application/octet-stream' }, page);
  });

  addOfTopic('GET', 'load', 'topic admin', (name) => backups.loadStatus(name));
  addOfTopic('DELETE', 'load', 'topic admin', (name) => backups.cancelLoad(name));
  addOfTopic('PUT', 'load/:id', 'topic admin', (name, call) => backups.beginLoad(name, id(call)));
  addOfTopic('PUT', 'load/:id/entries', 'topic admin', (name, call) =>
    backups.append(name, id(call), checked('offset', call.query.offset), checkSizes(decodePayloads(call.body), call, context)),
  );
  addOfTopic('PUT', 'load/:id/end', 'topic admin', (name, call) => backups.finishLoad(name, id(call)));
}
