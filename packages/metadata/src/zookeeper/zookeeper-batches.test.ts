import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { ZooKeeperBatches, ZooKeeperFailure } from './zookeeper-batches.ts';

const noNode = -101;
const remove = (path) => [{ kind: 'delete', path, version: -1 }];
const get = (path) => ({ kind: 'getData', path });

/** A server that answers after 1 ms. `/missing` does not exist, and `refuse` can fail a whole request. */
function start(refuse = () => undefined) {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const requests = [];
  const batches = new ZooKeeperBatches(clock, async (operations, { asMulti }) => {
    requests.push(operations.map(({ kind, path }) => `${kind} ${path}`).join());
    await clock.sleep(1);
    const reason = refuse(operations, asMulti);
    if (reason !== undefined) throw new ZooKeeperFailure(reason);
    const isRefused = operations.some(({ kind, path }) => kind === 'delete' && path === '/missing');
    return operations.map(({ path }) => (path === '/missing' ? { errorCode: noNode } : isRefused ? { errorCode: 0 } : { path }));
  });
  const outcomes = (...calls) => queue.complete(Promise.all(calls.map((call) => call.catch(({ reason }) => reason))));
  return { batches, requests, outcomes };
}

t.test('concurrent calls -> one transaction, then one sync and one read request, in which equal reads appear once', async (t) => {
  const { batches, requests, outcomes } = start();
  const results = await outcomes(
    batches.read(get('/a')),
    batches.write(remove('/x')),
    batches.read(get('/missing')),
    batches.write(remove('/y')),
    batches.read(get('/a')),
  );
  t.same(requests, ['delete /x,delete /y', 'sync /', 'getData /a,getData /missing']);
  t.same(results.flat(), [{ path: '/a' }, { path: '/x' }, { errorCode: noNode }, { path: '/y' }, { path: '/a' }]);
});

t.test('one write is refused -> each is repeated alone, in order and before the reads', async (t) => {
  const { batches, requests, outcomes } = start();
  const results = await outcomes(batches.write(remove('/x')), batches.write(remove('/missing')), batches.read(get('/x')));
  t.same(requests, ['delete /x,delete /missing', 'delete /x', 'delete /missing', 'sync /', 'getData /x']);
  t.same(results.flat(), [{ path: '/x' }, { errorCode: noNode }, { path: '/x' }]);
});

t.test('some of many writes are refused -> the others still share requests, and all take effect once and in order', async (t) => {
  for (const [missing, requestsMax] of [
    [[0], 3],
    [[63], 3],
    [[20, 21, 40], 10],
    [[1, 3, 5, 7, 9, 11, 13], 70],
  ]) {
    const { batches, requests, outcomes } = start();
    const paths = Array.from({ length: 64 }, (_, at) => (missing.includes(at) ? '/missing' : `/${at}`));
    const results = await outcomes(...paths.map((path) => batches.write(remove(path))));
    t.same(
      results.flat(),
      paths.map((path) => (path === '/missing' ? { errorCode: noNode } : { path })),
    );
    const decided = requests.filter((request) => !(request.includes('missing') && request.includes(',')));
    t.equal(decided.join(), paths.map((path) => `delete ${path}`).join());
    t.ok(requests.length <= requestsMax, `${requests.length} requests`);
  }
});

t.test('the connection breaks during a transaction -> nothing is repeated, and nothing that waited is sent later', async (t) => {
  const world = start(() => {
    world.batches.lose();
    return 'CONNECTION_LOSS';
  });
  const { batches, requests, outcomes } = world;
  const results = await outcomes(batches.write(remove('/x')), batches.write(remove('/y')), batches.read(get('/x')));
  t.same(results, Array(3).fill('CONNECTION_LOSS'));
  t.same(requests, ['delete /x,delete /y']);
});

t.test('large values -> no transaction comes near the size limit of a request', async (t) => {
  const { batches, requests, outcomes } = start();
  const put = (at) => batches.write([{ kind: 'setData', path: `/${at}`, value: Buffer.alloc(100_000), version: -1 }]);
  await outcomes(...[0, 1, 2, 3, 4].map(put));
  t.same(requests, ['setData /0,setData /1', 'setData /2,setData /3', 'setData /4']);
});

t.test('a server lacks multiRead -> the reads fail as after a lost connection, and go singly from then on', async (t) => {
  const { batches, outcomes } = start((_, asMulti) => (asMulti ? 'UNIMPLEMENTED' : undefined));
  const readBoth = () => outcomes(batches.read(get('/a')), batches.read(get('/b')));
  t.same(await readBoth(), ['CONNECTION_LOSS', 'CONNECTION_LOSS']);
  t.same((await readBoth()).flat(), [{ path: '/a' }, { path: '/b' }]);
});
