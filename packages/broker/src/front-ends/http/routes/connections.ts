import { partitionedTopicOf } from '@daybook/proto';
import { inSlices } from '@daybook/runtime/internal';
import { wholeTopic } from '../../../admin/diagnosis/subscription-list.js';
import type { ConnectionUse, ListedConnection } from '../../shared/client-connections.js';
import { Refused } from '../../shared/error-mapping.js';
import { forwardedHeader, textOfDone } from '../../shared/forward.js';
import { type Answer, jsonAnswer, noContent } from '../answer.js';
import type { Call } from '../call.js';
import { does, type JsonSchema, names, oneOf, query, type Routes, tells, text } from '../route.js';
import { askBrokers, silentOf } from './ask-brokers.js';
import { type RouteContext, requireTopic } from './route-context.js';

const root = '/admin/v2/connections';
const listedMax = 500;
const usesListedMax = 10;
const nameLengthMax = 200;

interface ConnectionRow {
  readonly id: string;
  readonly broker: string;
  readonly protocol: string | undefined;
  readonly address: string;
  readonly role: string | undefined;
  readonly clientVersion: string | undefined;
  /** The broker that the client connected to, if that relays it. */
  readonly through: string | undefined;
  readonly sinceMs: number;
  readonly usesCount: number;
  readonly uses: readonly ConnectionUse[];
}

interface ConnectionList {
  readonly total: number;
  readonly connections: readonly ConnectionRow[];
}

const count: JsonSchema = { type: 'integer' };
const use: JsonSchema = {
  type: 'object',
  properties: { kind: { enum: ['producer', 'consumer', 'reader'] }, topic: text, subscription: text, name: text },
};
const row: JsonSchema = {
  type: 'object',
  properties: {
    ...{ id: text, broker: text, protocol: text, address: text, role: text, clientVersion: text, through: text },
    ...{ sinceMs: count, usesCount: count, uses: { type: 'array', items: use } },
  },
};
const listSchema: JsonSchema = { type: 'object', properties: { total: count, connections: { type: 'array', items: row }, silent: names } };

/** The clients of all brokers. */
export function addConnectionRoutes(routes: Routes, context: RouteContext): void {
  const querystring = query({ filter: text, protocol: oneOf('protocol', 'binary', 'websocket', 'rest') });
  const lists = tells(`Lists the client connections of all brokers; at most ${listedMax}`, listSchema, { querystring });
  routes
    .add('GET', root, 'superuser', lists, async (call) => {
      const own = (): Promise<ConnectionList> => inSlices(context.clock, 'connections', ownConnections(context, call));
      if (call.headers[forwardedHeader] !== undefined) return jsonAnswer(await own());
      const answers = await askBrokers(context, call, { url: call.url, own });
      const total = answers.reduce((sum, { answer }) => sum + (answer?.total ?? 0), 0);
      return jsonAnswer({ total, connections: firstOf(answers.flatMap(({ answer }) => answer?.connections ?? [])), silent: silentOf(answers) });
    })
    .add('DELETE', `${root}/:broker/:id`, 'superuser', does('Closes a client connection; the client may reconnect'), (call) =>
      disconnect(context, call),
    )
    .add(
      'DELETE',
      '/admin/v2/persistent/:tenant/:namespace/:topic/subscription/:subscription/connections',
      'superuser',
      does("Closes the connections of a subscription's consumers, on all brokers; the clients may reconnect"),
      (call) => disconnectConsumers(context, call),
    );
}

/** Connections with producers or consumers come first, and then the oldest. */
function firstOf(rows: ConnectionRow[]): ConnectionRow[] {
  return rows.sort((a, b) => Math.sign(b.usesCount) - Math.sign(a.usesCount) || a.sinceMs - b.sinceMs).slice(0, listedMax);
}

function* ownConnections({ broker, clients }: RouteContext, { query: { filter = '', protocol } }: Call): Generator<void, ConnectionList> {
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

async function disconnect({ broker, clients, forwarder }: RouteContext, call: Call): Promise<Answer> {
  const brokerId = call.parameter('broker');
  if (brokerId !== broker.brokerId) {
    // Only registered brokers are ever connected to.
    if (!(await broker.liveBrokers()).includes(brokerId)) throw new Refused(404, `${brokerId.slice(0, 100)} is not a live broker of this cluster`);
    return forwarder.rest(call, brokerId);
  }
  const found: ListedConnection | undefined = clients.list().find(({ id }) => id === call.parameter('id'));
  if (found === undefined) throw new Refused(404, 'This connection has already closed. A client that has reconnected has a new id');
  const { address, role, protocol } = found.client.caller;
  if (address === call.caller.address) throw new Refused(409, 'This connection carries the request to close it');
  found.client.disconnect();
  return { ...noContent, audited: { clientAddress: address, clientRole: role, clientProtocol: protocol } };
}

/** A consumer may be connected to any broker, whichever owns the topic. */
async function disconnectConsumers({ broker, clients, clock, forwarder }: RouteContext, call: Call): Promise<Answer> {
  const [name, subscription] = [call.topic(), call.subscription()];
  const isOfTopic = (topic: string): boolean =>
    // A WebSocket consumer of all partitions names only their topic.
    topic === name.full || topic === partitionedTopicOf(name).full || wholeTopic(topic) === name.full;
  function* disconnectOwn(): Generator<void, void> {
    for (const { client } of clients.list()) {
      for (const use of client.uses()) {
        if (use.subscription !== subscription || !isOfTopic(use.topic)) continue;
        client.disconnect();
        break;
      }
      yield;
    }
  }
  const isForwarded = call.headers[forwardedHeader] !== undefined;
  if (!isForwarded && name.domain === 'persistent') await requireTopic(broker, name);
  const others = isForwarded ? [] : (await broker.liveBrokers()).filter((brokerId) => brokerId !== broker.brokerId);
  await Promise.all([inSlices(clock, 'connections', disconnectOwn()), ...others.map((brokerId) => forwarder.rest(call, brokerId).then(textOfDone))]);
  return noContent;
}
