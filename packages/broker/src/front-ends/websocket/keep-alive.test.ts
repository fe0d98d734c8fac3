import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { KeepAlive, type Pinged } from './keep-alive.ts';

class FakeSocket implements Pinged {
  pings = 0;
  isSilent = false;
  isNotReadByUs = false;
  usesTextPings = false;
  signsOfLife = 0;
  sentBytes = 0;
  readBytes = 0;
  ping(): void {
    this.pings++;
  }
  silent(): void {
    this.isSilent = true;
  }
}

function world() {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  return { queue, keepAlive: new KeepAlive(clock, 15_000) };
}

t.test('keep-alive: a client of which anything is heard now and then → pinged every 15 s and left in peace', async (t) => {
  const { queue, keepAlive } = world();
  const socket = new FakeSocket();
  keepAlive.watch(socket);
  for (let i = 0; i < 10; i++) {
    await queue.run({ untilMs: queue.nowMs + 15_000 });
    if (i % 2 === 0) socket.signsOfLife++;
  }
  t.equal(socket.pings, 10);
  t.equal(socket.isSilent, false);
});

t.test('keep-alive: a silent client → out after two unanswered pings; one not read by us is not blamed', async (t) => {
  const { queue, keepAlive } = world();
  const silent = new FakeSocket();
  const held = new FakeSocket();
  held.isNotReadByUs = true;
  keepAlive.watch(silent);
  keepAlive.watch(held);
  await queue.run({ untilMs: 30_000 });
  t.equal(silent.isSilent, false);
  await queue.run({ untilMs: 45_000 });
  t.equal(silent.isSilent, true);
  t.equal(silent.pings, 2);
  await queue.run({ untilMs: 300_000 });
  t.equal(held.isSilent, false);
  t.ok(held.pings >= 19);
});

t.test('keep-alive: a slow client → has the time to read what it was sent, at its own speed, before it must answer', async (t) => {
  const { queue, keepAlive } = world();
  const socket = new FakeSocket();
  keepAlive.watch(socket);
  // Three messages at once; each ping is answered after the message before it.
  const messageBytes = 6_667_000;
  socket.sentBytes = 3 * messageBytes;
  for (let i = 1; i <= 3; i++) {
    await queue.run({ untilMs: i * 67_000 });
    t.equal(socket.isSilent, false, `message ${i}`);
    socket.signsOfLife++;
    socket.readBytes = i * messageBytes;
  }
  await queue.run({ untilMs: 210_000 });
  t.equal(socket.isSilent, false);
  await queue.run({ untilMs: 255_000 });
  t.equal(socket.isSilent, true, 'nothing is left to read');
});

t.test('keep-alive: a fast client that vanishes → out as soon as any other', async (t) => {
  const { queue, keepAlive } = world();
  const socket = new FakeSocket();
  keepAlive.watch(socket);
  await queue.run({ untilMs: 14_000 });
  socket.signsOfLife++;
  socket.readBytes = 500_000_000;
  socket.sentBytes = 510_000_000;
  await queue.run({ untilMs: 46_000 });
  t.equal(socket.isSilent, true);
});

t.test('keep-alive: no sockets → no timer', async (t) => {
  const { queue, keepAlive } = world();
  keepAlive.watch(new FakeSocket()).stop();
  await queue.run({ untilMs: 100_000 });
  t.equal(queue.pendingCount, 0);
  const socket = new FakeSocket();
  keepAlive.watch(socket);
  await queue.run({ untilMs: 116_000 });
  t.equal(socket.pings, 1, 'and a new socket starts it again');
});

t.test('keep-alive: a client that pings → is not pinged while it is heard, and is out as soon as any other', async (t) => {
  const { queue, keepAlive } = world();
  const socket = Object.assign(new FakeSocket(), { usesTextPings: true });
  keepAlive.watch(socket);
  for (let second = 10; second <= 140; second += 10) {
    await queue.run({ untilMs: second * 1000 });
    socket.signsOfLife++;
  }
  t.equal(socket.pings, 0);
  await queue.run({ untilMs: 185_000 });
  t.same([socket.pings, socket.isSilent], [1, true]);
});

t.test('keep-alive: a probe → ends only a client that could have answered, and does not', async (t) => {
  const { queue, keepAlive } = world();
  const sockets = [{}, {}, { isNotReadByUs: true }, { sentBytes: 1_000_000 }].map((more) => Object.assign(new FakeSocket(), more));
  for (const watch of sockets.map((socket) => keepAlive.watch(socket))) for (const _ of [1, 2]) watch.probe();
  sockets[1].signsOfLife++;
  await queue.run({ untilMs: 4000 });
  t.same(
    sockets.map(({ pings, isSilent }) => [pings, isSilent]),
    [true, false, false, false].map((isSilent) => [1, isSilent]),
  );
});
