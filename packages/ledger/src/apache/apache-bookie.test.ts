import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { bookieId, bookkeeper, encodeAppendBatchOfEntries, entryId, ledgerId } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import t, { type Test } from 'tap';
import { type ApacheBookieOptions, connectApacheBookie } from './apache-bookie.ts';

const { status, operation } = bookkeeper;
const ledger = { ledgerId: ledgerId(7), masterKey: Buffer.alloc(20) };
type Respond = (status: number, rest?: Partial<bookkeeper.Response>) => void;

/** A scripted bookie, for the responses that a real one gives only after a fault. */
async function setup(
  tt: Test,
  script: (request: bookkeeper.Request, respond: Respond, socket: Socket) => unknown,
  options: Partial<ApacheBookieOptions> = {},
) {
  const requests: bookkeeper.Request[] = [];
  const server = createServer((socket) => {
    const frames = new bookkeeper.FrameSplitter();
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => {
      frames.push(chunk);
      for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
        const request = bookkeeper.decodeRequest(frame);
        requests.push(request);
        script(request, (code, rest) => socket.write(bookkeeper.encodeResponse({ header: request.header, status: code, ...rest })), socket);
      }
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const bookie = { bookieId: bookieId(address), address, httpAddress: '', incarnation: '1', isWritable: true, isApache: true, isEncrypted: true };
  const { service, close } = connectApacheBookie(bookie, { clock: new RealClock(), isCurrent: async () => true, timeoutMs: 20_000, ...options });
  tt.teardown(() => {
    close();
    server.close();
  });
  const append = (ids: number[], isDeferredSync = false) =>
    new Promise((done) => service.append(encodeAppendBatchOfEntries({ ...ledger, isRecovery: false, isDeferredSync }, ids.map(entry)), done));
  return { service, requests, append, close };
}

function entry(id: number): Buffer {
  const bytes = Buffer.alloc(100);
  bytes.writeUInt32BE(ledger.ledgerId, 4);
  bytes.writeUInt32BE(id, 12);
  return bytes;
}

t.test('batches complete in order, and fail if any entry fails', async (tt) => {
  const held: (() => void)[] = [];
  const statuses = [status.EOK, status.EOK, status.EBADREQ, status.EOK, status.EFENCED, status.EIO];
  const { append, requests } = await setup(tt, ({ addRequest }, respond) => {
    if (held.unshift(() => respond(statuses[addRequest.entryId])) === 6) for (const release of held) release();
  });
  const codes: unknown[] = [];
  await Promise.all([0, 2, 4].map(async (id) => codes.push(await append([id, id + 1], true))));
  tt.strictSame(codes, ['OK', 'IO_ERROR', 'FENCED']);
  tt.notOk(
    requests.some(({ addRequest }) => addRequest.writeFlags),
    'deferred sync is not requested',
  );
});

t.test('a negative from a fencing read counts only after a force', async (tt) => {
  let forced: number = status.EOK;
  const { service } = await setup(tt, ({ forceLedgerRequest }, respond) => respond(forceLedgerRequest ? forced : status.ENOENTRY));
  const read = { ...ledger, entryIds: [entryId(0)], bytesMax: 1, fenceWithKey: ledger.masterKey };
  const codes = async () => [(await service.fence(ledger)).code, (await service.read(read)).code];
  tt.strictSame(await codes(), ['NO_ENTRY', 'NO_ENTRY']);
  for (forced of [status.EIO, status.ENOLEDGER]) tt.strictSame(await codes(), ['IO_ERROR', 'IO_ERROR']);
});

t.test('a disk error behind a negative READ_LAC is an error', async (tt) => {
  const { service } = await setup(tt, ({ readLacRequest }, respond) => respond(readLacRequest ? status.ENOENTRY : status.EIO));
  tt.strictSame(await service.readLac(ledger.ledgerId), { code: 'IO_ERROR' });
});

t.test('a read stops at its byte limit and at the first gap', async (tt) => {
  const { service } = await setup(tt, ({ readRequest: { entryId: id } }, respond) =>
    id === 20 ? respond(status.ENOENTRY) : respond(status.EOK, { readResponse: { status: 0, ledgerId: 7, entryId: id, body: entry(id) } }),
  );
  const entryIds = Array.from({ length: 40 }, (_, id) => entryId(id));
  for (const [bytesMax, count] of [
    [1, 1],
    [350, 3],
    [9_999, 20],
  ])
    tt.same(await service.read({ ...ledger, entryIds, bytesMax }), { code: 'OK', entries: entryIds.slice(0, count).map(entry) });
});

t.test('nothing is sent to a bookie whose identity is not confirmed', async (tt) => {
  for (const isCurrent of [async () => false, () => Promise.reject(new Error('no metadata'))]) {
    const { append, requests } = await setup(tt, (_, respond) => respond(status.EOK), { isCurrent });
    tt.equal(await append([0]), 'UNAVAILABLE');
    tt.strictSame(requests, []);
  }
});

t.test('a refused START_TLS does not fall back to plain text', async (tt) => {
  const certificates = { current: { cert: undefined, key: undefined, ca: undefined } };
  const { append, requests } = await setup(tt, (_, respond) => respond(status.EBADREQ), { certificates });
  tt.equal(await append([0]), 'UNAVAILABLE');
  tt.strictSame(
    requests.map(({ header }) => header.operation),
    [operation.START_TLS],
  );
});

t.test('a malformed response fails the sent and the queued batches, and the next one reconnects', async (tt) => {
  for (const hex of ['ffffffff', '00000002ffff']) {
    const { append, close } = await setup(tt, ({ addRequest }, respond, socket) =>
      addRequest.entryId === 0 ? socket.write(Buffer.from(hex, 'hex')) : respond(status.EOK),
    );
    tt.strictSame(await Promise.all([append([...Array(2_500).keys()]), append([2_500])]), ['UNAVAILABLE', 'UNAVAILABLE']);
    tt.equal(await append([1]), 'OK');
    close();
    tt.equal(await append([2]), 'UNAVAILABLE');
  }
});

t.test('a silent bookie times out, and a long poll can be abandoned', async (tt) => {
  const { service, append } = await setup(tt, () => undefined, { timeoutMs: 200 });
  tt.equal(await append([0]), 'TIMEOUT');
  tt.equal((await service.listEntries(ledger.ledgerId)).code, 'TIMEOUT');
  const poll = { ...ledger, after: entryId(0), timeoutMs: 60_000, withEntry: false };
  tt.equal((await service.awaitLac(poll, AbortSignal.timeout(10))).code, 'UNAVAILABLE');
});
