import { connect } from 'node:net';
import t from 'tap';
import { fastClock, frontEndUnderTest } from '../../front-ends/shared/testing/front-end-under-test.ts';

const upgrade = (path: string) =>
  `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n`;
const producer = upgrade('/ws/v2/producer/persistent/public/default/t');

/** What a client sends so that the broker ends the connection, and what it is told before. */
const endings: [name: string, bytes: string, lastWords: string][] = [
  ['bytes that are no request', 'nonsense\r\n\r\n', 'HTTP/1.1 400 '],
  ['an upgrade that is refused', upgrade('/ws/v2/nothing'), 'HTTP/1.1 404 '],
  ['a frame that breaks the protocol', `${producer}\x81\x01x`, '\x03\xeaclient frames must be masked'],
  ['a close', `${producer}\x88\x80\0\0\0\0`, '\x88\0'],
  ['pings without an answer', producer, '\x03\xf0pings were left unanswered'],
];

for (const [name, bytes, lastWords] of endings) {
  t.test(`hang up: ${name}, and the client never ends its side → it is told why, and its connection is cut`, async (t) => {
    const { base, frontEnd } = await frontEndUnderTest(t, { clock: fastClock(100) });
    const [host, port] = base.split(':') as [string, string];
    const socket = connect({ host, port: Number(port), allowHalfOpen: true });
    let heard = '';
    socket.on('data', (data) => {
      heard += data.toString('latin1');
    });
    socket.write(bytes, 'latin1');
    await new Promise((resolve) => socket.once('end', resolve));
    t.ok(heard.includes(lastWords), heard);
    // Only who still sends finds out that nobody is there any more.
    const sending = setInterval(() => socket.write('x'), 10);
    await new Promise<void>((resolve) => socket.once('error', () => resolve()));
    clearInterval(sending);
    t.equal(frontEnd.sessionsCount, 0);
  });
}
