// Level: integration

import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { httpRequest } from './http-request.ts';

t.test('a request ends with its response, its limit or its signal', async (t) => {
  const server = createServer(async (request, response) => {
    if (request.url === '/echo') response.writeHead(307, { location: '/elsewhere' }).end(await text(request));
    else if (request.url === '/cut') response.write('part', () => response.destroy());
    else response.write('never ends');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${server.address().port}`;
  const { status, headers, body } = await httpRequest(`${url}/echo`, { method: 'POST', body: 'é' });
  t.same([status, headers.location, String(body)], [307, '/elsewhere', 'é']);
  t.equal(String((await httpRequest(url, { bytesMax: 4 })).body), 'never ends');
  await t.rejects(httpRequest(url, { signal: AbortSignal.timeout(100) }), /aborted/);
  await t.rejects(httpRequest(`${url}/cut`, {}), { code: 'ECONNRESET' });
});
