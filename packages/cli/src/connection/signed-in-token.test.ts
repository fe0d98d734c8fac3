import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import t from 'tap';
import { temporaryFolder } from '../testing/run-daybook.ts';
import { BrokerCalls } from '../tools/backup/broker-calls.ts';
import { signedInToken } from './signed-in-token.ts';
import { signInsFile } from './stored-sign-ins.ts';

t.test('an expired sign-in whose provider is unavailable → NO_TOKEN, and a request waits for the next token', async (t) => {
  const server = createServer(({ url, headers }, response) => {
    response.writeHead(url.startsWith('/admin/') ? 200 : 503).end(JSON.stringify(headers.authorization ?? ''));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${server.address().port}`;
  process.env.DAYBOOK_CONTEXTS = join(await temporaryFolder(t), 'contexts.json');
  mkdirSync(dirname(signInsFile()));
  const store = (token, expiresAtMs) => {
    const session = { provider: { issuer: url, clientId: 'cli' }, token, refreshToken: 'refresh', expiresAtMs, renewAtMs: expiresAtMs };
    writeFileSync(signInsFile(), JSON.stringify([{ urls: [url], session }]));
  };
  const codes = [];
  const currentToken = () =>
    signedInToken([url]).catch((error) => {
      codes.push(error.code);
      store('new', Date.now() + 600_000);
      throw error;
    });
  const calls = new BrokerCalls({ url, currentToken, retryFor: 60 });

  store('old', Date.now() + 600_000);
  t.equal(await calls.json('GET', 'tenants'), 'Bearer old');
  store('old', 0);
  t.equal(await calls.json('GET', 'tenants'), 'Bearer new');
  t.same(codes, ['NO_TOKEN']);
});
