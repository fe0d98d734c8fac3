import { Agent } from 'node:http';
import type { AddressInfo } from 'node:net';
import { silentLogger } from '@daybook/runtime';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import * as fc from 'fast-check';
import t, { type Test } from 'tap';
import { AuditLog } from '../../cluster/audit/audit-log.ts';
import { Access } from '../shared/access.ts';
import { rest } from '../shared/testing/front-end-under-test.ts';
import { jsonAnswer } from './answer.ts';
import { oneOf, type RouteSink, tells } from './route.ts';
import { createHttpServer } from './server.ts';

async function serverWith(t: Test, addRoutes: (routes: RouteSink) => void): Promise<{ base: string; agent: Agent }> {
  const access = new Access({ brokerId: '127.0.0.1:1', allowedOrigins: [], allowedHosts: [], boundAddress: () => '127.0.0.1' });
  const gate = {
    identify: async () => ({ role: undefined }),
    check: async () => undefined,
    audit: new AuditLog({ clock: new RealClock(), logger: silentLogger }),
  };
  const connections = { opened: () => undefined, refusalOf: async () => undefined };
  const parts = { connections, clock: new RealClock(), random: new RealRandom(), logger: silentLogger, bodyBytesMax: 10_000 };
  const app = createHttpServer({ ...parts, access, gate, addRoutes, upgrade: (_request, socket) => socket.destroy() });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(async () => {
    agent.destroy();
    await app.close();
  });
  await app.listen({ host: '127.0.0.1', port: 0 });
  return { base: `127.0.0.1:${(app.server.address() as AddressInfo).port}`, agent };
}

t.test('routes: any name, encoded by a client → the handler gets it as it was', async (t) => {
  const { base, agent } = await serverWith(t, (routes) =>
    routes.add('GET', '/n/:name/end/*', 'anybody', tells('', {}), (call) => jsonAnswer([call.parameter('name'), call.parameter('*'), call.query.q])),
  );
  const check = async (name: string) => {
    const encoded = encodeURIComponent(name);
    const { json } = await rest(base, 'GET', `//n/${encoded}/end/${encoded}/${encoded}//?q=${encoded}&q=2`, undefined, { agent });
    t.strictSame(json, [name, `${name}/${name}`, name], encoded);
  };
  for (const name of ['a/b', '%', '%2F', '%252F', '//', 'a+b', '?#&=;:@$,', '.', '..', 'ünï', '😀', '*', ':name', 'x'.repeat(1024)])
    await check(name);
  const names = fc.string({ unit: 'grapheme', minLength: 1 }).filter((name) => !name.includes('\0'));
  await fc.assert(fc.property(names, check), { numRuns: 100 });
});

t.test('routes: what a schema does not allow → refused in its words, before the handler', async (t) => {
  const { base, agent } = await serverWith(t, (routes) => {
    const number = { type: 'string', pattern: '^\\d+$', title: 'whole number' };
    const asked = {
      params: { type: 'object', properties: { size: number } },
      querystring: { type: 'object', properties: { mode: oneOf('mode', 'A', 'B', 'C') } },
      body: {
        type: ['object', 'null'],
        description: 'the thing is a JSON object',
        properties: { names: { type: 'array', items: { type: 'string' }, description: 'names is an array of texts' } },
      },
    };
    routes.add('PUT', '/:size', 'anybody', tells('', {}, asked), (call) => jsonAnswer(call.json() ?? 'nothing'));
  });
  const table: [string, string | undefined, number, string][] = [
    ['/1', undefined, 200, '"nothing"'],
    ['/1?mode=B', '{"names":["a"],"other":9007199254740993}', 200, '{"names":["a"],"other":9007199254740993}'],
    ['/x', undefined, 404, '{"reason":"Not Found: x is not a valid whole number","code":"NOT_FOUND"}'],
    ['/1?mode=b', undefined, 404, '{"reason":"Not Found: mode must be A, B or C","code":"NOT_FOUND"}'],
    ['/1', '[]', 400, 'the thing is a JSON object'],
    ['/1', '{"names":[1]}', 400, 'names is an array of texts'],
    ['/1', '{', 400, 'not valid JSON'],
  ];
  for (const [path, body, status, text] of table) {
    const answer = await rest(base, 'PUT', path, body, { agent });
    t.equal(answer.status, status, `${path} ${body}`);
    t.match(answer.text, text);
  }
});
