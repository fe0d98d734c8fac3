import { execFileSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { createServer } from 'node:http';
import { forEachOf } from '@daybook/runtime';
import t from 'tap';
import { runDaybook, temporaryFolder } from '../../testing/run-daybook.ts';
import { groups } from './calls.ts';

t.setTimeout(180_000);

/** Words after `daybook admin` → the REST call they become. */
const calls: readonly (readonly [words: string, request: string, body?: unknown])[] = [
  ['clusters list', 'GET /admin/v2/clusters'],
  ['clusters get c', 'GET /admin/v2/clusters/c'],
  ['clusters delete c', 'DELETE /admin/v2/clusters/c'],
  ['namespaces clusters a/b', 'GET /admin/v2/namespaces/a/b/replication'],
  ['namespaces set-clusters a/b c,d', 'POST /admin/v2/namespaces/a/b/replication', ['c', 'd']],
  ['namespaces allowed-clusters a/b', 'GET /admin/v2/namespaces/a/b/allowedClusters'],
  ['namespaces set-allowed-clusters a/b c', 'POST /admin/v2/namespaces/a/b/allowedClusters', ['c']],
  ['topics clusters a/b/t', 'GET /admin/v2/persistent/a/b/t/replication?applied=true'],
  ['topics set-clusters a/b/t c', 'POST /admin/v2/persistent/a/b/t/replication', ['c']],
  ['topics remove-clusters a/b/t', 'DELETE /admin/v2/persistent/a/b/t/replication'],
  ['tenants list', 'GET /admin/v2/tenants'],
  ['tenants create acme a,b', 'PUT /admin/v2/tenants/acme', { adminRoles: [], allowedClusters: ['a', 'b'] }],
  ['tenants create acme a --admin-roles x,y', 'PUT /admin/v2/tenants/acme', { adminRoles: ['x', 'y'], allowedClusters: ['a'] }],
  ['tenants delete a%b', 'DELETE /admin/v2/tenants/a%25b'],
  ['tenants quotas acme', 'GET /admin/v2/tenants/acme/quotas'],
  ['tenants set-quotas acme {"maxTopics":5}', 'PUT /admin/v2/tenants/acme/quotas', { maxTopics: 5 }],
  ['tenants remove-quotas acme', 'DELETE /admin/v2/tenants/acme/quotas'],
  ['tenants usage acme --json', 'GET /admin/v2/tenants/acme/usage'],
  ['namespaces list acme', 'GET /admin/v2/namespaces/acme'],
  ['namespaces create acme/shop', 'PUT /admin/v2/namespaces/acme/shop'],
  ['namespaces delete acme/shop', 'DELETE /admin/v2/namespaces/acme/shop'],
  ['permissions list acme/shop/orders', 'GET /admin/v2/persistent/acme/shop/orders/permissions'],
  ['permissions grant acme/shop a@b produce,consume', 'POST /admin/v2/namespaces/acme/shop/permissions/a%40b', ['produce', 'consume']],
  ['topics list acme/shop', 'GET /admin/v2/persistent/acme/shop'],
  ['topics create orders', 'PUT /admin/v2/persistent/public/default/orders'],
  ['topics delete acme/shop/a#b --force', 'DELETE /admin/v2/persistent/acme/shop/a%23b?force=true'],
  ['topics stats persistent://acme/shop/orders', 'GET /admin/v2/persistent/acme/shop/orders/stats'],
  ['topics internal-stats orders', 'GET /admin/v2/persistent/public/default/orders/internalStats'],
  ['topics unload orders', 'PUT /admin/v2/persistent/public/default/orders/unload'],
  ['subscriptions list orders', 'GET /admin/v2/persistent/public/default/orders/subscriptions'],
  ['subscriptions create orders a/b', 'PUT /admin/v2/persistent/public/default/orders/subscription/a%2Fb'],
  ['subscriptions create orders s earliest', 'PUT /admin/v2/persistent/public/default/orders/subscription/s', 'earliest'],
  ['subscriptions set-replicated orders s true', 'POST /admin/v2/persistent/public/default/orders/subscription/s/replicatedSubscriptionStatus', true],
  ['subscriptions replay orders s earliest', 'POST /admin/v2/persistent/public/default/orders/subscription/s/replay?timestamp=0'],
  ['subscriptions clear-backlog orders s', 'POST /admin/v2/persistent/public/default/orders/subscription/s/skip_all'],
  ['permissions grant acme/shop a ,', 'POST /admin/v2/namespaces/acme/shop/permissions/a', []],
  ['subscriptions delete orders s', 'DELETE /admin/v2/persistent/public/default/orders/subscription/s'],
  ['explain topic orders --json', 'GET /admin/v2/persistent/public/default/orders/explain'],
  ['explain subscription orders a/b --json', 'GET /admin/v2/persistent/public/default/orders/subscription/a%2Fb/explain'],
  ['explain ledger 7 --json', 'GET /admin/v2/ledgers/7/explain'],
  ['brokers list', 'GET /admin/v2/brokers'],
  ['brokers health', 'GET /admin/v2/brokers/health'],
  ['bookies list', 'GET /admin/v2/bookies/all'],
  ['topics create-partitioned orders 4', 'PUT /admin/v2/persistent/public/default/orders/partitions', 4],
  ['topics grow orders 8', 'POST /admin/v2/persistent/public/default/orders/partitions', 8],
  ['topics compact orders', 'PUT /admin/v2/persistent/public/default/orders/compaction'],
  ['topics show orders --json', 'GET /admin/v2/persistent/public/default/orders/stats'],
  ['subscriptions show orders --json', 'GET /admin/v2/persistent/public/default/orders/stats'],
  ['tenants get acme', 'GET /admin/v2/tenants/acme'],
  ['namespaces get acme/shop', 'GET /admin/v2/namespaces/acme/shop'],
  ['bookies members --json', 'GET /admin/v2/bookies/members'],
  ['topics terminate orders', 'POST /admin/v2/persistent/public/default/orders/terminate'],
  ['policies get acme/shop messageTTL', 'GET /admin/v2/namespaces/acme/shop/messageTTL'],
  ['policies get orders retention --applied', 'GET /admin/v2/persistent/public/default/orders/retention?applied=true'],
  ['call get brokers/configuration', 'GET /admin/v2/brokers/configuration'],
  ['call PUT /admin/v2/tenants/t {"adminRoles":[]}', 'PUT /admin/v2/tenants/t', { adminRoles: [] }],
];

t.test('daybook admin: each command is its REST call', async (t) => {
  const names = Object.entries(groups).flatMap(([group, { calls: all }]) => all.map(({ name }) => `${group} ${name}`));
  t.same(
    // Commands that make several calls are in real-broker.test.ts.
    names.filter((name) => name !== 'permissions revoke' && !calls.some(([words]) => `${words} `.startsWith(`${name} `))),
    [],
    'every one is in the list above',
  );
  const seen: { request: string; body: unknown; token: string | undefined }[] = [];
  const server = createServer(async (request, response) => {
    let text = '';
    for await (const part of request) text += String(part);
    seen.push({
      request: `${request.method} ${request.url}`,
      body: text === '' ? undefined : JSON.parse(text),
      token: request.headers.authorization,
    });
    if (request.url?.includes('refused')) response.writeHead(404, { 'content-type': 'application/json' }).end('{"reason":"no such cluster here"}');
    else response.end('["an answer"]');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
  await forEachOf(calls.entries(), 4, async ([place, [words, request, body]]) => {
    const token = `secret-${place}`;
    const { code, output, errors } = await runDaybook(['admin', ...words.split(' '), '--url', url, '--token', token]);
    t.equal(code, 0, `${words}: ${errors}`);
    t.same(JSON.parse(output), ['an answer']);
    t.same(
      // A command that discards messages counts them first.
      seen.filter((one) => one.token === `Bearer ${token}`).slice(/^(topics|subscriptions) (delete|clear)/.test(words) ? 1 : 0),
      [{ request, body, token: `Bearer ${token}` }],
      words,
    );
  });
  const { code, output, errors } = await runDaybook(['admin', 'clusters', 'get', 'refused', '--url', url]);
  t.equal(code, 1);
  t.equal(output, '');
  t.match(errors, /^daybook: .*no such cluster here/);
});

t.test('daybook admin policies set: a number, an object or a text → the body; unset → a deletion', async (t) => {
  const seen: string[] = [];
  const server = createServer(async (request, response) => {
    let text = '';
    for await (const part of request) text += String(part);
    seen.push(`${request.method} ${request.url} ${text}`);
    response.writeHead(204).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
  for (const words of [
    ['set', 'acme/shop', 'messageTTL', '3600'],
    ['set', 'a/b/c', 'retention', '{"retentionSizeInMB":1}'],
    ['set', 'acme/shop', 'schemaCompatibilityStrategy', 'FULL'],
    ['unset', 'orders', 'maxProducers'],
  ]) {
    t.equal((await runDaybook(['admin', 'policies', ...words, '--url', url])).code, 0);
  }
  t.same(seen, [
    'POST /admin/v2/namespaces/acme/shop/messageTTL 3600',
    'POST /admin/v2/persistent/a/b/c/retention {"retentionSizeInMB":1}',
    'POST /admin/v2/namespaces/acme/shop/schemaCompatibilityStrategy "FULL"',
    'DELETE /admin/v2/persistent/public/default/orders/maxProducers ',
  ]);
});

t.test('daybook admin contexts: set, used by every command, and deleted; its token goes to its own cluster alone', async (t) => {
  const tokens: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    tokens.push(request.headers.authorization);
    response.end('[]');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const { port } = server.address() as { port: number };
  const run = (...words: string[]) => runDaybook(['admin', ...words], { DAYBOOK_CONTEXTS: `${folder}/contexts.json` });
  const folder = temporaryFolder(t);
  t.equal((await run('contexts', 'set', 'here', '--url', `http://127.0.0.1:${port}`, '--token', 'secret')).code, 0);
  t.equal((await run('brokers', 'list')).code, 0);
  t.equal((await run('brokers', 'list', '--url', `http://localhost:${port}`)).code, 0);
  t.same(tokens, ['Bearer secret', undefined]);
  t.match((await run('contexts')).output, /^\* +here +http:\/\/127/m);
  t.notMatch((await run('contexts')).output, /secret/);
  t.equal(statSync(`${folder}/contexts.json`).mode & 0o077, 0);
  t.match(await run('contexts', 'use', 'there'), { code: 2, errors: /no context there: here/ });
  t.equal((await run('contexts', 'delete', 'here')).code, 0);
  t.match((await run('contexts')).output, /none/);
});

t.test('daybook completion: what may follow, as bash completes it', async (t) => {
  const { output } = await runDaybook(['completion', 'bash']);
  const script = `${output}\nCOMP_WORDS=(daybook admin topics sh) COMP_CWORD=3; _daybook; echo "\${COMPREPLY[@]}"`;
  t.match(execFileSync('bash', ['-c', script], { encoding: 'utf8' }), /^show$/m);
  t.match((await runDaybook(['completion', 'fish'])).output, /__daybook_at "admin topics".*create/);
});
