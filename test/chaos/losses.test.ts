import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { WebSocketServer } from 'ws';
import { findLosses } from './losses.ts';

const published = [0, 1, 2].map((number) => ({ number, messageId: `id${number}`, atMs: 0 }));
const server = new WebSocketServer({ host: '127.0.0.1', port: 0, verifyClient: ({ req }, answer) => answer(req.url !== '/refuse', 503) });
await once(server, 'listening');
t.teardown(() => server.close());

// Each segment of the path is a message number, `acknowledged` (wait for the reader) or `close`.
server.on('connection', async (socket, request) => {
  for (const step of request.url?.match(/\w+/g) ?? []) {
    if (step === 'close') socket.close(1011, 'no bookie');
    else if (step === 'acknowledged') await once(socket, 'message');
    else socket.send(JSON.stringify({ messageId: `id${step}`, payload: btoa(step) }));
  }
});

const problemsOf = (path: string, silenceMsMax?: number) =>
  findLosses(published, `ws://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`, silenceMsMax);

t.test('finds gaps, duplicates and reordering', async (t) => {
  t.same(await problemsOf('0/1/2'), []);
  t.same(await problemsOf('0/2'), ['message 1 (id1) was acknowledged, but not read']);
  t.same(await problemsOf('0/1/1/2'), ['message id id1 was read twice']);
  t.same(await problemsOf('0/1/2/acknowledged/2'), ['message id id2 was read twice']);
  t.same(await problemsOf('1/0/2'), ['message 1 was acknowledged later, but is stored earlier than its predecessor']);
});

t.test('says why the reader stopped early', async (t) => {
  t.same(await problemsOf('0/1/close'), [
    'the reader stopped after 2 messages: closed with 1011 no bookie',
    'message 2 (id2) was acknowledged, but not read',
  ]);
  t.equal((await problemsOf('', 50))[0], 'the reader stopped after 0 messages: nothing arrived for 50 ms');
});

t.test('rejects if the reader cannot connect', (t) => t.rejects(problemsOf('refuse'), /503/));
