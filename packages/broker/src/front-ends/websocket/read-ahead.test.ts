import { on, once } from 'node:events';
import t from 'tap';
import { WebSocket } from 'ws';
import { frontEndUnderTest, rest, TestCluster } from '../shared/testing/front-end-under-test.ts';

async function receives(socket: WebSocket, event: 'pong' | 'message', text: string): Promise<void> {
  for await (const [data] of on(socket, event, { signal: AbortSignal.timeout(20_000) })) if (String(data) === text) return;
}

t.test('rate-limited producers, local, forwarded and partitioned → pings are answered', { timeout: 60_000 }, async (t) => {
  const cluster = new TestCluster();
  const first = await frontEndUnderTest(t, { cluster });
  const second = await frontEndUnderTest(t, { cluster });
  await rest(
    first.base,
    'POST',
    '/admin/v2/namespaces/public/default/publishRate',
    '{"publishThrottlingRateInMsg":2,"publishThrottlingRateInByte":-1}',
  );
  await rest(first.base, 'PUT', '/admin/v2/persistent/public/default/parts/partitions', '4');
  const flood = async (base: string, topic: string, payloadBytes: number): Promise<WebSocket> => {
    const socket = new WebSocket(`ws://${base}/ws/v2/producer/persistent/public/default/${topic}?sendTimeoutMillis=0`);
    t.teardown(() => socket.terminate());
    await once(socket, 'open');
    for (let i = 0; i < 1000; i++) socket.send(JSON.stringify({ key: `${i}`, payload: 'A'.repeat(payloadBytes) }));
    return socket;
  };
  const sockets = await Promise.all([first, second].flatMap(({ base }) => [flood(base, 'plain', 400), flood(base, 'parts', 400)]));
  const answers = sockets.flatMap((socket) => {
    socket.ping('7');
    socket.send('ping');
    return [receives(socket, 'pong', '7'), receives(socket, 'message', 'pong')];
  });
  await t.resolves(Promise.all(answers));
  await t.resolves(receives(await flood(first.base, 'plain', 8000), 'pong', ''), 'beyond the read-ahead limit, pongs come unsolicited');
});
