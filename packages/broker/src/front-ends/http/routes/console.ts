import { readdir, readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { consoleFolder } from '@daybook/console';
import { administeredTenants } from '../../../cluster/auth/administered.ts';
import { passes } from '../../../cluster/auth/passes.ts';
import type { Rule } from '../../../common/contract/gate.ts';
import { Refused } from '../../shared/error-mapping.ts';
import { type Answer, answerWith } from '../answer.ts';
import type { Call } from '../call.ts';
import { object, type Routes, tells, text } from '../route.ts';
import type { RouteContext } from './base/route-context.ts';

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
};

/** The page loads its own files, and talks to its own broker and the OpenID provider. Nobody else shows it inside a page. */
function policyWith(providerOrigins: readonly string[]): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    ["connect-src 'self'", ...providerOrigins].join(' '),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
}

/** Key of the page as served at `/console`, where relative links start one level higher than at `/console/`. */
const pageWithoutSlash = '';

interface File {
  readonly plain: Answer;
  readonly compressed: Answer;
}

/** The console: static files, read when somebody asks for the first one. They tell nothing: what is in them comes over REST, with its rules. */
export function addConsoleRoutes(routes: Routes, { broker, isConsoleReadOnly = false }: RouteContext): void {
  let files: Promise<ReadonlyMap<string, File>> | undefined;
  const serve = async (call: Call): Promise<Answer> => {
    files ??= readFiles(consoleFolder).catch((error: unknown) => {
      files = undefined;
      throw error;
    });
    const hasSlash = call.url.split('?')[0]?.endsWith('/');
    const name = call.parameter('*') || (hasSlash ? 'index.html' : pageWithoutSlash);
    const file = (await files).get(name);
    if (file === undefined) throw new Refused(404, 'Not Found: the console has no such file');
    const answer = /\bgzip\b/.test(String(call.headers['accept-encoding'])) ? file.compressed : file.plain;
    const origins = name === 'index.html' || name === pageWithoutSlash ? await broker.gate.signInOrigins?.() : [];
    return { ...answer, headers: { ...answer.headers, 'content-security-policy': policyWith(origins ?? []) } };
  };
  const schema = { ...tells('Serves the web console', text), hide: true };
  const settings = { ...tells("Returns the console's startup configuration", object('settings')), hide: true };
  const rights = { ...tells("Returns the caller's rights on a topic", object('mayProduce, mayConsume, isAdmin')), hide: true };
  routes
    .add('GET', '/console', 'anybody', schema, serve)
    .add('GET', '/console/*', 'anybody', schema, serve)
    .add('GET', '/console/settings', 'known', settings, async (call) => {
      const { clusterName, version, brokerId } = broker;
      const tenants = await administeredTenants(broker, call.identity);
      const access = { role: call.caller.role, isSuperuser: tenants === 'all', tenants: tenants === 'all' ? [] : tenants };
      return { clusterName, version, brokerId, isReadOnly: isConsoleReadOnly, access };
    })
    .add('GET', '/console/rights/:domain/:tenant/:namespace/:topic', 'known', rights, async (call) => {
      const topic = call.topic(call.parameter('domain'));
      const target = { tenant: topic.tenant, namespaceName: topic.namespaceName, topic };
      const may = (rule: Rule): Promise<boolean> => passes(broker.gate, rule, call.identity, target);
      return { mayProduce: await may('producer'), mayConsume: await may('consumer'), isAdmin: await may('topic admin') };
    });
}

async function readFiles(folder: URL): Promise<ReadonlyMap<string, File>> {
  const names = (await readdir(folder, { recursive: true }).catch(() => [])).filter((name) => extname(name) !== '');
  if (!names.includes('index.html')) throw new Refused(404, 'Not Found: the console is not built; run npm run build');
  const files = new Map<string, File>();
  for (const name of names) {
    const bytes = await readFile(new URL(name, folder));
    files.set(name, await fileOf(name, bytes));
    if (name === 'index.html') files.set(pageWithoutSlash, await fileOf(name, Buffer.from(String(bytes).replaceAll('="./', '="./console/'))));
  }
  return files;
}

async function fileOf(name: string, bytes: Buffer): Promise<File> {
  const headers = {
    'content-type': types[extname(name)] ?? 'application/octet-stream',
    // Names of these contain a hash of what is in them.
    'cache-control': name.startsWith('assets/') ? 'public, max-age=31536000, immutable' : 'no-cache',
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
    vary: 'accept-encoding',
  };
  return {
    plain: answerWith(200, headers, bytes),
    compressed: answerWith(200, { ...headers, 'content-encoding': 'gzip' }, await promisify(gzip)(bytes)),
  };
}
