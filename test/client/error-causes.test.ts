import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { Client, type ClientOptions } from '@daybook/client';
import t, { type Test } from 'tap';
import { WebSocket } from 'ws';

const { base } = await frontEndUnderTest(t, { config: withTokens });
const token = await tokenOf('root');

function clientWith(t: Test, options: object): Client {
  const client = new Client({ url: `http://${base}`, token, connectTimeoutMs: 0, ...options } as ClientOptions);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  return client;
}

t.test('a token or URL as it comes from a file → works', async (t) => {
  for (const options of [
    { token: `${token}\n` },
    { token: ` ${token}\r\n`, WebSocket },
    { token: Buffer.from(`${token}\n`), url: `http://${base}\n` },
  ]) {
    const client = clientWith(t, options);
    t.type(await client.producer('t').send('x'), 'string');
    t.type(await client.admin.get('clusters'), Array);
  }
});

t.test('a token, URL, request or WebSocket that cannot be used → BAD_ARGUMENT', async (t) => {
  const bad = (message: RegExp) => ({ code: 'BAD_ARGUMENT', message });
  for (const given of ['two\nlines', 'cut…', Promise.resolve(token)]) t.throws(() => clientWith(t, { token: given }), bad(/^the token must be/));
  t.throws(() => clientWith(t, { url: 'http://127.0.0.1:port' }), bad(/is not a broker URL/));
  const { admin } = clientWith(t, {});
  await t.rejects(admin.call('GET', '/admin/v2/clusters', {}), bad(/cannot have body/));
  await t.rejects(admin.call('GET', 'admin/v2/clusters'), bad(/must start with \//));
  class Insecure {
    constructor() {
      throw new Error('an insecure connection may not be initiated');
    }
  }
  await t.rejects(clientWith(t, { WebSocket: Insecure }).producer('t').send('x'), bad(/insecure connection/));
});

t.test('a token function that fails → NO_TOKEN, and the handle connects once it works', async (t) => {
  for (const [fault, message] of [
    [() => Promise.reject(new Error('/token responded with 502')), /502/],
    [() => ({ token }), /did not return a token/],
  ] as const) {
    let isBroken = true;
    const client = clientWith(t, { token: () => (isBroken ? fault() : token) });
    const reader = client.reader('t');
    await t.rejects(reader.ready(), { code: 'NO_TOKEN', message });
    await t.rejects(client.admin.get('clusters'), { code: 'NO_TOKEN', message });
    isBroken = false;
    await reader.ready();
  }
});

t.test('a broker that keeps answering a command with 503 → TIMEOUT with its reason', async (t) => {
  class Busy extends WebSocket {
    override send(data: string): void {
      const [, context, channel] = /"type":"unread".*"context":"(\d+)"}(#\d+)$/.exec(data) ?? [];
      if (context === undefined) super.send(data);
      else
        this.emit(
          'message',
          Buffer.from(JSON.stringify({ result: 'error', context, status: 503, errorMsg: 'the topic is moving' }) + channel),
          false,
        );
    }
  }
  const inbox = await clientWith(t, { WebSocket: Busy, timeoutMs: 2_000 }).inbox('t');
  await t.rejects(inbox.unread(), { code: 'TIMEOUT', status: 503, message: /the topic is moving/ });
});

t.test('https to a port without TLS → the error says so', async (t) => {
  await t.rejects(
    clientWith(t, { url: `https://${base}` })
      .reader('t')
      .ready(),
    { code: 'UNREACHABLE', message: /use http:\/\// },
  );
});
