import { once } from 'node:events';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  type AppendBatch,
  type AppendRequest,
  type BookieCode,
  type BookieIdentity,
  type BookieService,
  bookieServiceDefinition,
  clusterProof,
  type EntryId,
  encodeAppendBatchOfEntries,
  entryHeaderBytes,
  type LedgerId,
  type ReadPart,
} from '@daybook/proto';
import { appendFrameParts, FrameAssembler, readPartFrameParts, streamFrame, streamOpening } from '@daybook/proto/internal';
import { silentLogger } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t, { type Test } from 'tap';
import { entryOf, makeBatch } from '../testing/batches.ts';
import { createAdmission } from './admission.ts';
import { type BookieServerOptions, startBookieServer } from './grpc-server.ts';

const { requestSerialize, responseDeserialize } = bookieServiceDefinition.append;
const identity = { bookieId: 'bookie-1', incarnation: '0123456789abcdef0123456789abcdef' } as BookieIdentity;
const frameOf = (request: AppendRequest) => Buffer.concat(appendFrameParts(request));
const hello = frameOf({ kind: 'hello', version: 1, expected: identity });
const batchesFrame = (firstSequence: number, ...batches: Buffer[]) => frameOf({ kind: 'batches', firstSequence, batches });
const batchBytes = (first: number, bytes: number) => makeBatch({ ledger: 1, first, count: 1, bytes }).bytes;

async function until(isSo: () => boolean): Promise<void> {
  for (const signal = AbortSignal.timeout(30_000); !isSo();) await nextTurn(undefined, { signal });
}

async function world(t: Test, { copiesBatches = true, ...options }: Partial<BookieServerOptions & BookieService> = {}) {
  const received: { batch: AppendBatch; done: (code: BookieCode) => void }[] = [];
  const service = { copiesBatches, append: (batch, done) => void received.push({ batch, done }) } as BookieService;
  const parts = { service, identity, clock: new RealClock(), logger: silentLogger };
  const server = await startBookieServer({ ...parts, host: '127.0.0.1', port: 0, ...options });
  t.teardown(() => server.close());
  const open = (...sent: Buffer[]) => {
    const socket = connect({ port: server.port, host: '127.0.0.1', noDelay: true }).on('error', () => {});
    t.teardown(() => socket.destroy());
    const codes: BookieCode[] = [];
    const receive = (frame: Buffer) => {
      const reply = frame.length === 0 ? undefined : responseDeserialize(frame);
      if (reply?.kind === 'hello') codes.push(reply.code);
      else for (const { first, last, code } of reply?.ranges ?? []) codes.push(...Array(last - first + 1).fill(code));
      return true;
    };
    const frames = new FrameAssembler({ allocate: (size) => Buffer.alloc(size), receive });
    socket.on('data', (bytes: Buffer) => frames.push(bytes));
    for (const bytes of sent) socket.write(bytes);
    return { socket, codes };
  };
  return { received, open, port: server.port };
}

t.test('the parts of a frame → the bytes of the gRPC message, with large batches uncopied', async (t) => {
  for (const sizes of [[1], [8191], [8192], [100, 20_000], [20_000, 100], [9000, 9000, 5, 5, 300_000]]) {
    const batches = sizes.map((size, index) => Buffer.alloc(size, index + 1));
    const request = { kind: 'batches', firstSequence: 2 ** 52, batches, hasCrc32cDigests: sizes.length > 1 } as const;
    t.ok(frameOf(request).equals(streamFrame(requestSerialize(request))), String(sizes));
    const part = { number: 2 ** 52, isLast: true, code: 'OK', entries: batches } as const;
    t.ok(Buffer.concat(readPartFrameParts(part)).equals(streamFrame(bookieServiceDefinition.streamedRead.responseSerialize(part))));
    t.strictSame(
      batches.map((batch) => appendFrameParts(request).includes(batch)),
      sizes.map((size) => size >= 8192),
    );
  }
});

t.test('a stream that arrives byte by byte → each batch gets its code', async (t) => {
  const { received, open } = await world(t);
  const { socket, codes } = open();
  await once(socket, 'connect');
  for (const byte of Buffer.concat([streamOpening('append'), hello, batchesFrame(0, Buffer.from('not a batch'), batchBytes(0, 10))])) {
    socket.write(Uint8Array.of(byte));
    await nextTurn();
  }
  await until(() => received.length === 1);
  received[0]?.done('FENCED');
  await until(() => codes.length === 3);
  t.strictSame(codes, ['OK', 'BAD_REQUEST', 'FENCED']);
});

t.test('a request states the digest type → only its own batches carry it, and each entry must have room for a digest', async (t) => {
  const { received, open } = await world(t);
  const head = { ledgerId: 1 as LedgerId, masterKey: Buffer.alloc(20), isRecovery: false };
  const headerOnly = encodeAppendBatchOfEntries(head, [entryOf(1, 1).subarray(0, entryHeaderBytes)]).bytes;
  const stated = frameOf({ kind: 'batches', firstSequence: 0, batches: [batchBytes(0, 0), headerOnly], hasCrc32cDigests: true });
  const { codes } = open(streamOpening('append'), hello, stated, batchesFrame(2, headerOnly));
  await until(() => received.length === 2 && codes.length === 2);
  t.strictSame(
    received.map(({ batch }) => batch.hasCrc32cDigests),
    [true, false],
  );
  t.strictSame(codes, ['OK', 'BAD_REQUEST']);
});

for (const copiesBatches of [true, false]) {
  t.test(`copiesBatches ${copiesBatches}: a batch keeps its bytes for as long as the service may use them`, async (t) => {
    const { received, open } = await world(t, { copiesBatches });
    const streams = [open(streamOpening('append'), hello), open(streamOpening('append'), hello)];
    const sent = Array.from({ length: 60 }, (_, index) => Buffer.from(batchBytes(index, index === 30 ? 2_000_000 : 150_000 + index)));
    const unanswered = 3;
    const deferred = 17;
    sent[deferred]![1] = 2;
    for (const [index, bytes] of sent.entries()) {
      streams[index % 2]?.socket.write(batchesFrame(index >> 1, bytes));
      await until(() => received.length > index);
      if (!received[index]?.batch.bytes.equals(bytes)) t.fail(`batch ${index} arrives`);
      if (index !== unanswered) received[index]?.done('OK');
    }
    const isIntact = received.map(({ batch }, index) => batch.bytes.equals(sent[index]!));
    t.ok(isIntact[unanswered], 'before its response');
    t.ok(isIntact[deferred], 'with deferred sync');
    t.equal(isIntact.includes(false), copiesBatches, 'the memory of the others is reused');
  });
}

t.test('more than the budget → reading stops until batches have their responses, and nothing is lost', async (t) => {
  const admission = createAdmission({ appendBytesMax: 500_000 });
  const { received, open } = await world(t, { admission });
  const sent = Array.from({ length: 50 }, (_, index) => batchBytes(index, 100_000));
  const { codes } = open(streamOpening('append'), hello, ...sent.map((bytes, index) => batchesFrame(index, bytes)));
  let waitingMax = 0;
  for (const [index, bytes] of sent.entries()) {
    await until(() => received.length > index);
    await nextTurn();
    waitingMax = Math.max(waitingMax, received.length - index);
    if (!received[index]?.batch.bytes.equals(bytes)) t.fail(`batch ${index}`);
    received[index]?.done('OK');
  }
  await until(() => codes.length === 51);
  t.ok(waitingMax <= 12, `${waitingMax} batches waited`);
});

t.test('a client that breaks the protocol or lacks the secret → is disconnected, and nothing reaches the bookie', async (t) => {
  const clusterSecret = 'the secret of this cluster';
  const { received, open } = await world(t, { clusterSecret });
  const opening = streamOpening('append', clusterProof(clusterSecret, identity));
  const first = batchesFrame(0, batchBytes(0, 10));
  const huge = Buffer.from([0xff, 0, 0, 0]);
  const cases = {
    'no proof': [streamOpening('append'), hello],
    'another secret': [streamOpening('append', clusterProof('another', identity)), hello],
    'another preface': [Buffer.from('DBA9'), opening.subarray(4), hello],
    'a huge proof': [Buffer.from('DBA1'), huge],
    'a huge frame': [opening, hello, huge],
    'an empty frame': [opening, hello, Buffer.alloc(4)],
    'reads without a proof': [streamOpening('read')],
    'appends on a read stream': [streamOpening('read', clusterProof(clusterSecret, identity)), hello],
    'no hello': [opening],
    'other disks': [opening, frameOf({ kind: 'hello', version: 1, expected: { ...identity, bookieId: 'bookie-2' } as BookieIdentity })],
    'many malformed batches': [opening, hello, batchesFrame(0, ...Array(101).fill(Buffer.alloc(0)), batchBytes(0, 10))],
    'too many batches': [
      opening,
      hello,
      frameOf({ kind: 'batches', firstSequence: 0, batches: [batchBytes(0, 10), ...Array(2 ** 18).fill(Buffer.alloc(0))] }),
    ],
    'a gap': [opening, hello, batchesFrame(1, batchBytes(0, 10))],
  };
  for (const [name, sent] of Object.entries(cases)) {
    const { socket } = open(...sent, first);
    await until(() => socket.closed);
    t.equal(received.length, 0, name);
  }
  open(opening, hello, first);
  await until(() => received.length === 1);
});

t.test('reads → come in parts, and a client that leaves without reading gives its memory back', async (t) => {
  const admission = createAdmission();
  const entries = [100, 200_000, 40_000, 40_000].map((size, index) => Buffer.alloc(size, index));
  let readsCount = 0;
  const read = async () => {
    readsCount++;
    return { code: 'OK', entries };
  };
  const { port } = await world(t, { admission, service: { read } as unknown as BookieService });
  const { requestSerialize: serialize, responseDeserialize: deserialize } = bookieServiceDefinition.streamedRead;
  const request = { ledgerId: 1 as LedgerId, entryIds: [0, 1, 2, 3] as EntryId[], bytesMax: 300_000 };
  const socket = connect({ port, host: '127.0.0.1' });
  t.teardown(() => socket.destroy());
  const ask = (number: number) => socket.write(streamFrame(serialize({ number, read: { expected: identity, request } })));
  const parts: ReadPart[] = [];
  const frames = new FrameAssembler({ allocate: Buffer.alloc, receive: (frame) => frame.length === 0 || parts.push(deserialize(frame)) > 0 });
  socket.on('data', (bytes: Buffer) => frames.push(bytes));
  socket.write(streamOpening('read'));
  ask(0);
  await until(() => parts.at(-1)?.isLast === true);
  t.equal(parts.length, 4);
  t.ok(Buffer.concat(parts.flatMap((part) => part.entries)).equals(Buffer.concat(entries)));
  socket.pause();
  for (let number = 1; number <= 1000; number++) ask(number);
  await until(() => admission.reads.taken > 4_000_000);
  socket.destroy();
  await until(() => admission.reads.taken === 0);
  t.ok(readsCount < 500, `${readsCount} reads`);
});

t.test('a frozen reader is disconnected, and returns its share of the budget', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const admission = createAdmission();
  const entries = [Buffer.alloc(1 << 20)];
  const service = { read: async () => ({ code: 'OK', entries }) };
  const { open } = await world(t, { admission, service, clock: new SimClock(queue, { name: 'bookie' }) });
  const read = { expected: identity, request: { ledgerId: 1, entryIds: [0], bytesMax: 1 << 20 } };
  const requests = Array.from({ length: 200 }, (_, number) => streamFrame(bookieServiceDefinition.streamedRead.requestSerialize({ number, read })));
  open(streamOpening('read'), ...requests).socket.pause();
  await until(() => admission.reads.taken > 4_000_000);
  for (let check = 0; check < 100 && admission.reads.taken > 0; check++) {
    await queue.runFor(10_000);
    await nextTurn();
  }
  t.equal(admission.reads.taken, 0);
});

t.test('a client that stops within a frame is disconnected, unlike an idle one or one that the bookie paused', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const { open, received } = await world(t, { appendStreamBytesMax: 1000, clock: new SimClock(queue, { name: 'bookie' }) });
  const second = batchesFrame(1, batchBytes(1, 10));
  const begin = (firstBytes, secondBytes) =>
    open(Buffer.concat([streamOpening('append'), hello, batchesFrame(0, batchBytes(0, firstBytes)), second.subarray(0, secondBytes)])).socket;
  const stalled = begin(10, 20);
  const idle = begin(10, 0);
  const paused = begin(2000, 20);
  await until(() => received.length === 3);
  await queue.runFor(60_000);
  await until(() => stalled.closed);
  for (const { done } of received) done('OK');
  idle.write(second);
  paused.write(second.subarray(20));
  await until(() => received.length === 5);
  t.same([idle.closed, paused.closed], [false, false]);
});

t.test("an opening is at least as long as HTTP/2's preface", async (t) => {
  t.equal(streamOpening('append').length, 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'.length);
});
