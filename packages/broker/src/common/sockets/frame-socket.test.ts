import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { RealClock } from '@daybook/runtime/real';
import * as fc from 'fast-check';
import t from 'tap';
import { FrameSocket } from './frame-socket.ts';

/** Each frame takes a tenth of a millisecond on the clock. Resolves to the frames of each turn once the client has gone. */
async function received(t, bytes, { isEndedAtOnce }) {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const client = connect(server.address().port, '127.0.0.1').resume();
  const [socket] = await once(server, 'connection');
  const turns = [[]];
  let count = 0;
  const clock = { monoMs: () => count / 10, endOfTurn: (task) => setImmediate(() => turns.push([]) && task()) };
  const account = { close() {} };
  const frame = (one) => {
    turns.at(-1).push(one.readUInt32BE(4));
    if (++count === bytes.length / 8) client.end();
  };
  new FrameSocket(socket, { clock, memory: { receiving: account, delivering: account } }, { frameBytesMax: 8, frame });
  client.write(bytes);
  if (isEndedAtOnce) client.end();
  await once(socket, 'close');
  return turns;
}

const numbers = Array.from({ length: 20_000 }, (_, index) => index);
const flood = Buffer.from(Uint32Array.from(numbers.flatMap((number) => [4, number])).buffer).swap32();

t.test('a flood of small frames → is handled in order, a few in each turn', async (t) => {
  const turns = await received(t, flood, { isEndedAtOnce: false });
  t.equal(turns.flat().join(), numbers.join());
  t.equal(Math.max(...turns.map(({ length }) => length)), 32);
});

t.test('the client closes right behind a flood → no frame is lost', async (t) => {
  t.equal((await received(t, flood, { isEndedAtOnce: true })).flat().join(), numbers.join());
});

t.test('copied and uncopied responses of any size → arrive whole and in order, and are accounted for', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const client = connect(server.address().port, '127.0.0.1');
  const [socket] = await once(server, 'connection');
  let takenBytes = 0;
  const account = { close() {}, release() {}, take: (bytes) => (takenBytes += bytes) };
  const frames = new FrameSocket(socket, { clock: new RealClock(), memory: { receiving: account, delivering: account } }, { frameBytesMax: 8 });
  const size = fc.oneof({ arbitrary: fc.integer({ min: 1, max: 80 }), weight: 9 }, { arbitrary: fc.integer({ min: 81, max: 9000 }), weight: 1 });
  const steps = await fc.sample(fc.tuple(size, fc.nat(19)), 3000);
  const reused = Buffer.alloc(9000);
  const expected = steps.map(([length], index) => Buffer.alloc(length, String(index)));
  for (const [index, [length, kind]] of steps.entries()) {
    expected[index].copy(reused);
    if (kind < 2) frames.send(expected[index], 'response');
    else frames.sendCopy(reused, length);
    if (kind === 2) await new Promise(setImmediate);
  }
  frames.end();
  const arrived = Buffer.concat(await client.toArray());
  t.ok(arrived.equals(Buffer.concat(expected)));
  t.equal(takenBytes, arrived.length);
});
