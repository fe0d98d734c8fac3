import t from 'tap';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { areaOf } from './api-document.ts';
import type { RouteSink } from './route.ts';
import { addRoutes } from './routes/add-routes.ts';
import type { RouteContext } from './routes/base/route-context.ts';
import { describedRoutes } from './testing/described-routes.ts';

interface Operation {
  operationId: string;
  summary: string;
  parameters: { name: string; in: string; required: boolean }[];
  responses: Record<string, unknown>;
}

t.test('the API about itself: every route is in it, with its parameters and answers', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const { json } = await rest(base, 'GET', '/admin/v2/openapi.json');
  const document = json as { openapi: string; paths: Record<string, Record<string, Operation>> };
  t.equal(document.openapi, '3.1.0');
  const anything: unknown = new Proxy({}, { get: () => anything });
  const hidden: string[] = [];
  let count = 0;
  const routes: RouteSink = {
    add(method, path, _rule, schema) {
      if (schema.hide === true) hidden.push(path);
      else {
        const operation = document.paths[path.replace(/:(\w+)/g, '{$1}')]?.[method.toLowerCase()];
        t.ok(operation !== undefined && Object.keys(operation.responses).length > 1, `${method} ${path}`);
        count++;
      }
      return this;
    },
  };
  addRoutes(routes, anything as RouteContext, undefined);
  t.ok(count > 100);
  t.same(
    hidden.filter((path) => !/\*$|^\/console|\/internal\/|^\/admin\/v2\/backup\/|getMessageIdByIndex$/.test(path)),
    [],
    'only pages, calls between brokers, backup calls, and what is not there, are left out',
  );
  const operations = Object.entries(document.paths).flatMap(([path, methods]) => Object.values(methods).map((operation) => ({ path, operation })));
  t.equal(new Set(operations.map(({ operation }) => operation.operationId)).size, operations.length, 'each has a name of its own');
  for (const { path, operation } of operations) {
    const inPath = operation.parameters.filter((parameter) => parameter.in === 'path').map(({ name }) => `{${name}}`);
    t.same(path.match(/\{\w+\}/g) ?? [], inPath, path);
  }
});

t.test('the API about itself: the page has every route and asks nobody for anything', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const { text, headers } = await rest(base, 'GET', '/admin/v2/docs');
  t.match(headers.get('content-security-policy'), /default-src 'none'/);
  t.notMatch(text, /<script|<link|<img|@import|url\(|(?:src|href)="(?:\w+:|\/\/)/i);
  for (const { path, summary } of describedRoutes().map(({ path, schema }) => ({ path, summary: schema.summary }))) {
    t.ok(text.includes(`<code>${path}</code>`) && text.includes(summary.split(/[&<>"]/)[0] as string), path);
    t.ok(text.includes(`id="${areaOf(path)}"`), areaOf(path));
  }
});

t.test('every route, with each of its names invalid in turn → no internal error, and no rejection is left unhandled', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const valid = { domain: 'persistent', tenant: 'public', namespace: 'default' };
  const answers: string[] = [];
  for (const { method, path } of describedRoutes())
    for (const invalid of path.match(/(?<=\{)(tenant|namespace|topic|subscription)\b/g) ?? []) {
      const url = path.replace(/\{(\w+)\}/g, (_, name) => (name === invalid ? '%C3%A2%20%01' : (valid[name] ?? '0')));
      answers.push(`${(await rest(base, method, url, undefined, { cutsEvents: true })).status} ${method} ${url}`);
    }
  t.ok(answers.length > 500, `${answers.length} requests`);
  t.same(
    answers.filter((answer) => answer.startsWith('500')),
    [],
  );
});
