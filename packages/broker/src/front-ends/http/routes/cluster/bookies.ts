import { type BookieRack, type BookieRacks, bookieRackOf, withBookieRack, withoutBookieRack } from '@daybook/metadata';
import { rebalanceRateDefault } from '@daybook/metadata/internal';
import { type BookieId, bookieId } from '@daybook/proto';
import type { ClusterBookies } from '../../../../admin/bookies/bookie-operations.ts';
import type { ClusterErasure } from '../../../../admin/operations/erasure.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { isJsonObject } from '../../json-body.ts';
import { does, type JsonSchema, listOf, object, query, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { answerWaitMs } from '../base/route-context.ts';

const root = '/admin/v2/bookies';
/** What it says is checked here, in Pulsar's words. */
const bookieInfo: JsonSchema = {
  type: ['object', 'null'],
  description: 'BookieInfo',
  properties: { rack: { description: '/region/rack or /rack' }, hostname: {} },
};

/** `/admin/v2/bookies`: who is there, and in which racks. Ledger clients and repair follow what is set here. */
export function addBookieRoutes(routes: Routes, { broker }: RouteContext): void {
  const { bookies, bookieOperations: operations } = broker;
  const setRack = does("Sets a bookie's rack placement", { querystring: query({ group: text }), body: bookieInfo });
  const set = async (call: Call) => {
    const id = bookieOf(call);
    const group = call.query.group;
    if (group === undefined || group.trim() === '') throw new Refused(412, "Bookie 'group' parameters is missing");
    const rack = rackOf(call);
    await operations.updateRacks((all) => withBookieRack(all, group, id, rack));
  };
  addOperations(routes, operations);
  addErasure(routes, broker.erasure);
  routes
    .at(root, 'superuser')
    .get('/members', tells('Lists all bookies with their states', listOf(object('a bookie'))), () => operations.members())
    .get(
      '/rebalance',
      tells('Returns the progress of the bookie rebalance', object('state')),
      async () => (await operations.rebalancing.read()) ?? { state: 'none' },
    )
    .put(
      '/rebalance',
      does('Starts a rebalance, which moves old ledgers to bookies with less data', {
        querystring: query({ bytesPerSecond: { type: 'string', description: 'a whole number of at least 1000' } }),
      }),
      (call) => operations.rebalance(rateOf(call)),
    )
    .delete('/rebalance', does('Stops the bookie rebalance'), () => operations.rebalancing.stop())
    .get('/all', tells('Lists the available bookies', object('bookies')), () => ({
      bookies: bookies.list().map((bookie) => ({ bookieId: bookie.bookieId })),
    }))
    .get('/racks-info', tells('Returns the rack placement of all bookies, by group', object('groups')), () => operations.racks())
    .get('/racks-info/:bookie', tells("Returns a bookie's rack placement", bookieInfo), async (call) =>
      existing(await operations.racks(), bookieOf(call)),
    )
    .delete('/racks-info/:bookie', does("Removes a bookie's rack placement"), async (call) => {
      const id = bookieOf(call);
      await operations.updateRacks((all) => {
        existing(all, id);
        return withoutBookieRack(all, id);
      });
    })
    .post('/racks-info/:bookie', setRack, set)
    .put('/racks-info/:bookie', setRack, set);
}

function addOperations(routes: Routes, operations: ClusterBookies): void {
  const report = tells("Returns each bookie's data, and the progress of decommissions, repair and rebalance", object('bookies, survey, rebalance'));
  routes
    .at(root, 'superuser')
    .get('/storage', report, () => operations.report(answerWaitMs))
    .delete('/members/:bookie', does('Removes a stopped bookie that has left: deletes its cookie'), (call) => operations.remove(bookieOf(call)))
    .put('/decommission/:bookie', does("Starts moving a bookie's replicas to other bookies, if there are enough"), (call) =>
      operations.decommission(bookieOf(call)),
    )
    .delete('/decommission/:bookie', does("Cancels a bookie's decommission; replicas that have moved stay where they are"), (call) =>
      operations.cancelDecommission(bookieOf(call)),
    );
}

function addErasure(routes: Routes, erasure: ClusterErasure): void {
  const status = object('state, startedAtMs, parts');
  const answer = () => erasure.status();
  routes
    .at(`${root}/erasure`, 'superuser')
    .get('', tells('Returns which brokers, bookies and stores have confirmed the latest erasure', status), answer)
    .post('', tells('Starts erasing deleted, truncated and expired messages from all disks and the offload store', status), () =>
      erasure.start().then(answer),
    );
}

function existing(racks: BookieRacks, id: BookieId): BookieRack {
  const rack = bookieRackOf(racks, id);
  if (rack === undefined) throw new Refused(404, `Bookie rack placement configuration not found: ${id}`);
  return rack;
}

function bookieOf(call: Call): BookieId {
  try {
    return bookieId(call.parameter('bookie'));
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new Refused(400, error.message);
  }
}

function rateOf(call: Call): number {
  const text = call.query.bytesPerSecond;
  const rate = text === undefined ? rebalanceRateDefault : Number(text);
  if (!Number.isSafeInteger(rate) || rate < 1_000) throw new Refused(400, 'bytesPerSecond must be a whole number of at least 1000');
  return rate;
}

const lengthMax = 255;

/** Pulsar's BookieInfo. */
function rackOf(call: Call): BookieRack {
  const body = call.json();
  if (!isJsonObject(body)) throw new Refused(400, 'The body must be {"rack": "/region/rack", "hostname": "..."}');
  const { rack } = body;
  // Pulsar's own tool sends null for one that was not said.
  const hostname = body.hostname ?? '';
  if (typeof rack !== 'string' || rack.split('/').every((part) => part.trim() === '') || rack.length > lengthMax) {
    throw new Refused(400, "rack name is invalid, it should not be null, empty or '/': /region/rack or /rack");
  }
  if (typeof hostname !== 'string' || hostname.length > lengthMax) throw new Refused(400, 'hostname must be a string');
  return { rack, hostname };
}
