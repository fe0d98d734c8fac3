import { parseTopicName, partitionedTopicOf } from '@daybook/proto';
import { inSlices } from '@daybook/runtime/internal';
import { wholeTopic } from '../../../../admin/diagnosis/subscription-list.ts';
import type { ClientCalls } from '../../../../common/contract/admin-calls.ts';
import { type BodyOf, resultsOf } from '../../../../common/contract/calls.ts';
import type { ConnectionList, ConnectionRow, ConnectionUse } from '../../../../common/contract/connections.ts';
import type { ListedConnection } from '../../../shared/client-connections.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { type Answer, noContent } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { does, integer, type JsonSchema, listOf, names, oneOf, query, type Routes, tells, text } from '../../route.ts';
import { askBrokers, forwardTo, type RouteContext, requireTopic } from '../base/route-context.ts';

const listedMax = 500;
const usesListedMax = 10;
const nameLengthMax = 200;

const use: JsonSchema = {
  type: 'object',
  properties: { kind: { enum: ['producer', 'consumer', 'reader', 'presence'] }, topic: text, subscription: text, name: text },
};
const row: JsonSchema = {
  type: 'object',
  properties: {
    id: text,
    broker: text,
    protocol: text,
    address: text,
    role: text,
    clientVersion: text,
    through: text,
    sinceMs: integer,
    usesCount: integer,
    uses: listOf(use),
  },
};
const listSchema: JsonSchema = { type: 'object', properties: { total: integer, connections: listOf(row), silent: names } };

/** The clients of all brokers. */
export function addConnectionRoutes(routes: Routes, context: RouteContext): void {
  const querystring = query({ filter: text, protocol: oneOf('protocol', 'binary', 'websocket', 'rest') });
  const lists = tells(`Lists the client connections of all brokers; at most ${listedMax}`, listSchema, { querystring });
  routes
    .at('/admin/v2/connections', 'superuser')
    .get('', lists, async (call) => {
      const { results, silent } = await askBrokers(context, call, 'connections', { filter: call.query.filter ?? '', protocol: call.query.protocol });
      const lists = [...results.values()];
      return {
        total: lists.reduce((sum, { total }) => sum + total, 0),
        connections: firstOf(lists.flatMap((list) => list.connections)),
        silent,
      };
    })
    .delete('/:broker/:id', does('Closes a client connection; the client may reconnect'), (call) => disconnect(context, call));
  routes.add(
    'DELETE',
    `${topicPath}/subscription/:subscription/connections`,
    'superuser',
    does("Closes the connections of a subscription's consumers, on all brokers; the clients may reconnect"),
    (call) => disconnectConsumers(context, call),
  );
}

type ClientParts = Pick<RouteContext, 'broker' | 'clients' | 'clock'>;

/** Serves this broker's share of the routes above. */
export function clientCalls(parts: ClientParts): ClientCalls {
  return {
    connections: (body) => inSlices(parts.clock, 'connections', ownConnections(parts, body)),
    disconnectConsumers: (body) => inSlices(parts.clock, 'connections', disconnectOwn(parts, body)),
  };
}

/** Connections with producers or consumers come first, and then the oldest. */
function firstOf(rows: ConnectionRow[]): ConnectionRow[] {
  return rows.sort((a, b) => Math.sign(b.usesCount) - Math.sign(a.usesCount) || a.sinceMs - b.sinceMs).slice(0, listedMax);
}

function* ownConnections(
  { broker, clients }: ClientParts,
  { filter, protocol }: BodyOf<ClientCalls['connections']>,
): Generator<void, ConnectionList> {
  const wanted = filter.toLowerCase();
  const matches = (...texts: (string | undefined)[]): boolean => texts.some((one) => one?.toLowerCase().includes(wanted));
  let rows: ConnectionRow[] = [];
  let total = 0;
  for (const { id, sinceMs, client } of clients.list()) {
    const { address, role, clientVersion, through, protocol: own } = client.caller;
    if (own !== (protocol ?? own)) continue;
    const isMatch = matches(address, role, clientVersion, broker.brokerId);
    const uses: ConnectionUse[] = [];
    let usesCount = 0;
    for (const given of client.uses()) {
      const one = { ...given, name: given.name?.slice(0, nameLengthMax) };
      if (uses.length < usesListedMax && (isMatch || matches(one.topic, one.subscription, one.name))) uses.push(one);
      if (++usesCount % 500 === 0) yield;
    }
    if (isMatch || uses.length > 0) {
      rows.push({ id, broker: broker.brokerId, protocol: own, address: address.slice(1), role, clientVersion, through, sinceMs, usesCount, uses });
      if (++total % listedMax === 0) rows = firstOf(rows);
    }
    yield;
  }
  return { total, connections: firstOf(rows) };
}

async function disconnect(context: RouteContext, call: Call): Promise<Answer> {
  const { broker, clients } = context;
  const brokerId = call.parameter('broker');
  if (brokerId !== broker.brokerId) {
    // Only registered brokers are ever connected to.
    if (!(await broker.liveBrokers()).includes(brokerId)) throw new Refused(404, `${brokerId.slice(0, 100)} is not a live broker of this cluster`);
    return forwardTo(context, call, brokerId);
  }
  const found: ListedConnection | undefined = clients.list().find(({ id }) => id === call.parameter('id'));
  if (found === undefined) throw new Refused(404, 'This connection has already closed. A client that has reconnected has a new id');
  const { address, role, protocol } = found.client.caller;
  if (address === call.caller.address) throw new Refused(409, 'This connection carries the request to close it');
  found.client.disconnect();
  return { ...noContent, audited: { clientAddress: address, clientRole: role, clientProtocol: protocol } };
}

/** A consumer may be connected to any broker, whichever owns the topic. */
async function disconnectConsumers({ broker }: RouteContext, call: Call): Promise<void> {
  const name = call.topic();
  const subscription = call.subscription();
  if (name.domain === 'persistent') await requireTopic(broker, name);
  resultsOf(await broker.cluster.everywhere(call).call('disconnectConsumers', { topic: name.full, subscription }));
}

function* disconnectOwn({ clients }: ClientParts, { topic: full, subscription }: BodyOf<ClientCalls['disconnectConsumers']>): Generator<void, void> {
  // A WebSocket consumer of all partitions names only their topic.
  const whole = partitionedTopicOf(parseTopicName(full)).full;
  for (const { client } of clients.list()) {
    for (const use of client.uses()) {
      if (use.subscription !== subscription || !(use.topic === full || use.topic === whole || wholeTopic(use.topic) === full)) continue;
      client.disconnect();
      break;
    }
    yield;
  }
}
