import { connect } from 'node:net';
import { type BookieService, bookkeeper, entryEntryId, entryLedgerId, ledgerId } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import { SimRandom } from '@daybook/runtime/sim';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { createAdmission } from '../server/admission.ts';
import { type BookieServerOptions, startBookieServer } from '../server/grpc-server.ts';
import { entryOf, otherKey, testKey } from '../testing/batches.ts';
import { RawClient } from '../testing/bookkeeper-client.ts';
import { SimBookie } from '../testing/sim-bookie.ts';

const { decodeResponse, decodeV2Response, encodeV2Request, secretPluginName, secretProof } = bookkeeper;
const { EOK, ENOLEDGER, ENOENTRY, EBADREQ, EBADVERSION, EUA, EFENCED, EREADONLY } = bookkeeper.status;

async function world(t: Test, options: Partial<BookieServerOptions> = {}) {
  const sim = new SimBookie({
    limits: { batchBytesMax: 3e5, journalFileBytesMax: 1 << 20, journalQueueBytesMax: 1e6, writeCacheBytesMax: 1e7, heldAppendsBytesMax: 1e6 },
  });
  const bookie = await sim.start();
  const driver = sim.queue.drive();
  const { service, identity } = bookie;
  const admission = createAdmission({ appendBytesMax: 20_000 });
  const parts = { service, identity, admission, clock: new RealClock(), logger: silentLogger, isReadOnly: () => bookie.isReadOnly };
  const server = await startBookieServer({ ...parts, host: '127.0.0.1', port: 0, ...options });
  t.teardown(async () => {
    await server.close();
    await bookie.close();
    driver.stop();
  });
  const open = () => new RawClient(connect(server.port, '127.0.0.1'));
  return { bookie, service, admission, open, client: open() };
}

const v3 = (name: keyof typeof bookkeeper.operation, body: object = {}, version = 3) =>
  bookkeeper.encodeRequest({ header: { version, operation: bookkeeper.operation[name], txnId: 1 }, ...body });
const add3 = (entryId: number, more = {}) =>
  v3('ADD_ENTRY', { addRequest: { ledgerId: 1, entryId, masterKey: testKey, body: entryOf(1, entryId), ...more } });
const read3 = (entryId: number, more = {}) => v3('READ_ENTRY', { readRequest: { ledgerId: 1, entryId, ...more } });
const add2 = (entryId: number, more = {}) =>
  encodeV2Request({ kind: 'add', version: 2, flags: 0, masterKey: testKey, body: entryOf(1, entryId), ...more });
const read2 = (entryId: number, more = {}) => encodeV2Request({ kind: 'read', version: 2, flags: 0, ledgerId: 1, entryId, ...more });
const batchRead = (entryId: number, maxCount: number, maxSize: number) => read2(entryId, { kind: 'batchRead', requestId: 5, maxCount, maxSize });
const poll = (previousLAC: number, timeOut: number) => read3(-1, { previousLAC, timeOut, flag: 2 });
const lacBody = entryOf(1, 2).subarray(0, 16);
const writeLac = (body: Buffer) => v3('WRITE_LAC', { writeLacRequest: { ledgerId: 1, lac: 2, masterKey: testKey, body } });
const readLac = v3('READ_LAC', { readLacRequest: { ledgerId: 1 } });
const force = v3('FORCE_LEDGER', { forceLedgerRequest: { ledgerId: 1 } });
const list = v3('GET_LIST_OF_ENTRIES_OF_LEDGER', { getListOfEntriesOfLedgerRequest: { ledgerId: 1 } });
const info = v3('GET_BOOKIE_INFO', { getBookieInfoRequest: { requested: 3 } });
const auth = (payload: Uint8Array, authPluginName = secretPluginName) => v3('AUTH', { authRequest: { authPluginName, payload } });
const everyOperation = [add3(0), add2(1), read3(0), read2(-1), batchRead(0, 2, 999), poll(-1, 1), writeLac(lacBody), readLac, force, list, info];

const decoded = (frame: Buffer) => (bookkeeper.isV2Frame(frame) ? decodeV2Response(frame) : decodeResponse(frame));
const ask = async (client: RawClient, ...frames: Buffer[]) => (await client.exchange(...frames)).map(decoded);
const statuses = async (client: RawClient, ...frames: Buffer[]) => (await ask(client, ...frames)).map((response) => response.status);

for (const [version, add, read, fencing, recovery] of [
  ['v3', add3, read3, { flag: 1 }, { flag: 1 }],
  ['v2', add2, read2, { flags: 1 }, { flags: 2 }],
] as const) {
  t.test(`${version}: the life of a ledger → BookKeeper's status codes`, async (t) => {
    const { client, bookie } = await world(t);
    t.same(await statuses(client, read(0), read(-1)), [ENOLEDGER, ENOLEDGER]);
    t.same(await statuses(client, add(1), add(0), add(0), add(3)), [EOK, EOK, EOK, EOK], 'any order, and duplicates');
    t.same((await statuses(client, add(4), add(5, { masterKey: otherKey }))).sort(), [EOK, EUA], 'a batch does not lend its key');
    t.same(await statuses(client, ...[0, 1, 2, 3, 5, 4].map((id) => read(id))), [EOK, EOK, ENOENTRY, EOK, ENOENTRY, EOK]);
    t.same(await statuses(client, read(-1, fencing), read(0, { ...fencing, masterKey: otherKey })), [EUA, EUA]);
    await bookie.setReadOnly(true);
    t.same(await statuses(client, add(5), add(5, recovery)), [EREADONLY, EREADONLY]);
    t.same(await statuses(client, read(9, { ...fencing, masterKey: testKey }), read(0)), [ENOENTRY, EOK], 'no read overtakes a fence');
    t.same(await statuses(client, add2(2, { flags: 6 })), [EOK], 'a priority recovery add');
    await bookie.setReadOnly(false);
    t.same((await statuses(client, add(5, recovery), add(6))).sort(), [EOK, EFENCED], 'a batch does not lend its recovery flag');
    t.ok((await client.exchange(read(-1)))[0].includes(entryOf(1, 5)));
  });

  t.test(`${version}: more pipelined requests than any limit → all answered, and the budgets are returned`, async (t) => {
    const { client, admission } = await world(t);
    const ids = Array.from({ length: 9000 }, (_, id) => id);
    t.same(new Set(await statuses(client, ...ids.map((id) => add(id)))), new Set([EOK]));
    const entries = await client.exchange(...ids.map((id) => read(id)));
    t.ok(ids.every((id) => entries[id].includes(entryOf(1, id))));
    await until(() => admission.appends.taken + admission.reads.taken === 0);
  });
}

t.test('LAC, long poll, force, list and batch read', async (t) => {
  const { client, service } = await world(t);
  t.has(await ask(client, readLac, poll(-1, 1)), [{ status: ENOENTRY }, { status: EOK, readResponse: { entryId: -1, maxLAC: -1 } }]);
  t.has(await ask(client, add3(0, { writeFlags: 1 }), force), [{ addResponse: { status: EOK } }, { forceLedgerResponse: { status: EOK } }]);
  await client.exchange(add3(1), add3(2, { writeFlags: 1 }));
  t.same((await service.listEntries(ledgerId(1))).runs, [{ first: 0, last: 2 }], 'an acknowledged deferred add is durable');
  t.has(await ask(client, poll(0, 60_000)), [{ readResponse: { entryId: 1, maxLAC: 1, body: entryOf(1, 1) } }]);
  t.has(await ask(client, poll(1, 60_000), writeLac(lacBody)), [{ status: EOK }, { readResponse: { entryId: 2, maxLAC: 2 } }]);
  t.has(await ask(client, readLac, read3(0)), [{ readLacResponse: { lacBody, lastEntryBody: entryOf(1, 2) } }, { readResponse: { maxLAC: 2 } }]);
  const [{ getListOfEntriesOfLedgerResponse: listed }] = await ask(client, list);
  t.same(bookkeeper.decodeAvailability(listed.availabilityOfEntriesOfLedger), [{ first: 0, last: 2 }]);
  const two = 36 + 2 * (4 + entryOf(1, 0).length);
  const batches = await ask(client, batchRead(0, 0, 0), batchRead(1, 1, 0), batchRead(0, 9, two), batchRead(0, 9, two - 1), batchRead(3, 9, 0));
  t.same(
    batches.map(({ entries }) => entries.map((entry: Buffer) => entryEntryId(entry))),
    [[0, 1, 2], [1], [0, 1], [0], []],
  );
});

t.test('a bookie that does not know → never a negative', async (t) => {
  for (const [code, status] of Object.entries({ IO_ERROR: 501, UNAVAILABLE: 501, UNKNOWN_LEDGER_STATE: 507 })) {
    const answer = async () => ({ code, entries: [], runs: [] });
    const service = { read: answer, readLac: answer, fence: answer, awaitLac: answer, listEntries: answer } as unknown as BookieService;
    const frames = [read3(0), read2(0), read3(-1, { flag: 1, masterKey: testKey }), batchRead(0, 1, 1), poll(0, 1), readLac, list];
    t.same(await statuses((await world(t, { service })).client, ...frames), Array(frames.length).fill(status));
  }
});

t.test('invalid requests → an error for that request only', async (t) => {
  const { client, bookie } = await world(t);
  const adds = [{ ledgerId: 2 }, { entryId: 1 }, { masterKey: Buffer.alloc(3) }, { body: lacBody }].map((change) => add3(0, change));
  const others = [
    read3(-2),
    read3(0, { ledgerId: 2 ** 60 }),
    batchRead(-1, 1, 1),
    poll(-5, 1),
    writeLac(Buffer.alloc(3)),
    v3('ADD_ENTRY'),
    v3('START_TLS'),
  ];
  for (const frame of [...adds, ...others]) t.same(await statuses(client, frame), [EBADREQ]);
  t.same(await statuses(client, add2(0, { version: 1 }), v3('READ_LAC', {}, 2)), [EBADVERSION, EBADVERSION]);
  t.equal(bookie.ledgerIds().length, 0);
});

t.test('truncated and mutated frames → a response or a close, and every entry is in the ledger that it names', async (t) => {
  const { open, bookie, service, admission } = await world(t);
  const fuzz = async (whole: Buffer, index: number) => {
    const random = new SimRandom(`${process.env.FUZZ_SEED ?? 1} ${index}`);
    let client = open();
    for (let round = 0; round < Number(process.env.FUZZ_ROUNDS ?? 100); round++) {
      const frame = Buffer.from(round % 4 === 0 ? whole.subarray(0, 4 + (random.u32() % whole.length)) : whole);
      for (let count = round % 4; count > 0; count--) frame[random.u32() % frame.length] = random.u32();
      frame.writeUInt32BE(frame.length - 4);
      if ((await ask(client, frame)).length === 0) client = open();
    }
  };
  await Promise.all(everyOperation.map(fuzz));
  t.same(await open().exchange(Buffer.from('00ffffff', 'hex')), [], 'too large');
  await bookie.flush();
  const stored: boolean[] = [];
  for (const id of bookie.ledgerIds()) {
    for (const { first } of (await service.listEntries(ledgerId(id))).runs) {
      const [entry] = (await service.read({ ledgerId: ledgerId(id), entryIds: [first], bytesMax: 0 })).entries;
      stored.push(entryLedgerId(entry) === id && entryEntryId(entry) === first);
    }
  }
  t.same(new Set(stored), new Set([true]));
  await until(() => admission.appends.taken + admission.reads.taken === 0);
});

t.test('a client that does not read → holds little memory, others are served, and it is disconnected', async (t) => {
  const deadlines = new Set<() => void>();
  const after = (_ms: number, task: () => void) => deadlines.add(task) && { cancel: () => void deadlines.delete(task) };
  const { client, open, admission } = await world(t, { clock: Object.assign(new RealClock(), { after }) });
  await client.exchange(add2(0, { body: entryOf(1, 0, 200_000) }));
  client.socket.pause().write(Buffer.concat(Array(2000).fill(read2(0))));
  await until(() => admission.reads.taken >= 1024 * 1024 && deadlines.size > 1);
  t.same(await statuses(open(), read2(0)), [EOK]);
  t.ok(admission.reads.taken < 3e6);
  await until(() => {
    for (const expire of deadlines) expire();
    return admission.reads.taken === 0;
  });
  client.socket.resume();
  t.ok((await client.receive(2000)).length < 2000);
});

t.test('clusterSecret → every operation needs the proof for the challenge of its own connection', async (t) => {
  const clusterSecret = 'the secret of this cluster';
  const { client, open, bookie } = await world(t, { clusterSecret });
  const challenge = async (own: RawClient) => (await ask(own, auth(Buffer.alloc(0))))[0].authResponse.payload;
  const proof = secretProof(clusterSecret, await challenge(client));
  t.same(await statuses(client, ...everyOperation), Array(everyOperation.length).fill(EUA));
  for (const wrong of [() => proof, () => Buffer.alloc(0), (given: Buffer) => secretProof('another secret', given)]) {
    const other = open();
    t.same(await statuses(other, auth(wrong(await challenge(other))), add3(0)), [EUA]);
  }
  t.same(await statuses(open(), auth(proof, 'sasl'), add3(0)), [EUA]);
  t.equal(bookie.ledgerIds().length, 0);
  t.same(await statuses(client, auth(proof), add3(0), add2(1)), [EOK, EOK, EOK]);
});
