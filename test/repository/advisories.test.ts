import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import t from 'tap';
import { currentRoot, scratchFolder } from '../compatibility/releases.ts';

let answer: [status: number, body: string];
let asked: unknown;
const registry = createServer(async (request, response) => {
  const body = await buffer(request);
  if (request.url !== '/-/npm/v1/security/advisories/bulk') {
    response.writeHead(404).end('{}');
    return;
  }
  asked = JSON.parse(String(request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body));
  response.writeHead(answer[0], { 'content-type': 'application/json' }).end(answer[1]);
});
await once(registry.listen(0, '127.0.0.1'), 'listening');
t.teardown(() => registry.close());

const env = {
  PATH: process.env.PATH,
  HOME: scratchFolder(),
  npm_config_registry: `http://127.0.0.1:${registry.address().port}`,
  npm_config_fetch_retries: '0',
  npm_config_update_notifier: 'false',
  // Neither setting may turn the check off.
  npm_config_offline: 'true',
  npm_config_audit: 'false',
};

/** In a process of its own, because the check blocks while the mock must answer. */
async function check(isTrial: boolean): Promise<{ stdout: string; stderr: string }> {
  const program = `import { advisoryProblems } from '${pathToFileURL(join(currentRoot, 'scripts/advisories.mjs'))}';
    console.log(JSON.stringify(advisoryProblems(['one@1.0.0', 'one@2.0.0', '@scope/two@3.0.0'], { isTrial: ${isTrial} })));`;
  return await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], { env, timeout: 60_000 });
}

const problems = async (isTrial = false): Promise<string[]> => JSON.parse((await check(isTrial)).stdout);

const advisory = (id: number, severity: string, range: string) => ({ id, severity, title: `T${id}`, url: `U${id}`, vulnerable_versions: range });

t.test('only high and critical advisories stop a release', async (t) => {
  answer = [200, '{}'];
  t.same(await problems(), []);
  t.same(asked, { one: ['1.0.0', '2.0.0'], '@scope/two': ['3.0.0'] });
  const one = [advisory(1, 'high', '<2'), advisory(2, 'moderate', '*')];
  answer = [200, JSON.stringify({ one, '@scope/two': [advisory(3, 'critical', '3.0.0')] })];
  t.same((await problems(true)).sort(), [
    '@scope/two 3.0.0 has a critical advisory: T3 (U3). Update that library.',
    'one <2 has a high advisory: T1 (U1). Update that library.',
  ]);
});

t.test('a registry that cannot answer stops a release, and makes a trial build warn', async (t) => {
  const unanswered = { length: 1, 0: /^The registry did not answer the check of security advisories \(.+\)/s };
  for (answer of [
    [404, '{}'],
    [200, '<html>'],
  ])
    t.match(await problems(), unanswered, answer.join(' '));
  registry.close();
  t.match(await problems(), { 0: /did not answer.*ECONNREFUSED/ });
  t.match(await check(true), { stdout: /^\[\]/, stderr: /trial build is unchecked.*did not answer/ });
});
