import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { type S3Options, S3Store } from './s3-store.ts';

// Replies that MinIO cannot be made to give. test/object-storage has the cases that it can.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_MAX_ATTEMPTS: '1',
});

type Reply = (request: IncomingMessage, response: ServerResponse, body: Buffer) => unknown;
const failure = (response: ServerResponse, status: number, code: string) => response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
const twoParts = Buffer.alloc(8 * 1024 * 1024 + 5, 'abc');

async function storeWith(t: Test, reply: Reply, options: Partial<S3Options> = {}): Promise<S3Store> {
  const server = createServer(async (request, response) => {
    // The store aborts an upload that times out, and repeats it.
    const body = await buffer(request).catch(() => undefined);
    if (body !== undefined) reply(request, response, body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const store = new S3Store({ bucket: 'b', endpoint, credentials: { accessKeyId: 'id', secretAccessKey: 'secret' }, ...options });
  t.teardown(() => {
    store.close();
    server.close().closeAllConnections();
  });
  return store;
}

/** Accepts a multipart upload, and leaves its completion and all reads to `reply`. */
function multipart(reply: Reply): Reply {
  return (request, response, body) => {
    if (request.url?.includes('?uploads')) return response.end('<Result><UploadId>u</UploadId></Result>');
    if (request.method === 'PUT' || request.method === 'DELETE') return response.writeHead(200, { etag: '"e"' }).end();
    return reply(request, response, body);
  };
}

/** The store retries timeouts only once it has received a response. On a busy machine, its first request can time out. */
function untilResponded(store: S3Store) {
  const ignoreTimeout = (error: Error) => (error.message.includes('no response within') ? undefined : Promise.reject(error));
  return until(() => store.get('healthy').catch(ignoreTimeout), 'a first response');
}

const faults: Record<string, (response: ServerResponse) => unknown> = {
  SlowDown: (response) => failure(response, 503, 'SlowDown'),
  'a proxy error': (response) => response.writeHead(502).end('<html>'),
  'a broken download': (response) => response.writeHead(200, { 'content-length': 100 }).write('x', () => response.destroy()),
  'a stalled download': (response) => response.writeHead(200, { 'content-length': 100 }).write('x'),
};
t.jobs = 4;
for (const [what, fault] of Object.entries(faults)) {
  t.test(`${what} → the request is repeated`, async (t) => {
    const retries: Error[] = [];
    const reply: Reply = (request, response) =>
      request.url?.startsWith('/b/faulty') && retries.length === 0 ? fault(response) : response.end('whole');
    const store = await storeWith(t, reply, { requestTimeoutMs: 500, onRetry: (error) => retries.push(error) });
    await untilResponded(store);
    t.equal(String(await store.get('faulty')), 'whole');
    t.match(retries[0], { code: 'OBJECT_STORE_FAILED' });
  });
}

t.test('lasting throttling → ends at the time limit or when cancelled; a refusal → not repeated', async (t) => {
  const throttle: Reply = (_, response) => failure(response, 503, 'SlowDown');
  await t.rejects((await storeWith(t, throttle, { retryForMs: 100 })).get('a'), /SlowDown/);
  const stop = new AbortController();
  await t.rejects((await storeWith(t, throttle, { onRetry: () => stop.abort() })).get('a', undefined, stop.signal), /cancelled/);
  const refusing = await storeWith(t, (_, response) => failure(response, 403, 'AccessDenied'), { onRetry: () => t.fail('repeated') });
  await t.rejects(refusing.get('a'), /AccessDenied/);
});

t.test('every upload → has the Content-MD5 that Object Lock requires', async (t) => {
  const matches: boolean[] = [];
  const accept = multipart((_, response) => response.end('<Result></Result>'));
  const store = await storeWith(t, (request, response, body) => {
    if (request.method === 'PUT') matches.push(request.headers['content-md5'] === createHash('md5').update(body).digest('base64'));
    accept(request, response, body);
  });
  await store.put('empty', []);
  await store.put('large', [Buffer.from('first'), twoParts]);
  t.same(matches, [true, true, true]);
});

t.test('a completion that outlasts the request timeout → waited for', async (t) => {
  let completionsCount = 0;
  const slow = multipart(({ method }, response) => {
    const finish = () => response.end('<Result></Result>');
    if (method === 'GET' || ++completionsCount > 1) return finish();
    return response.writeHead(200).write(' ', () => AbortSignal.timeout(1300).addEventListener('abort', finish));
  });
  const store = await storeWith(t, slow, { requestTimeoutMs: 1000 });
  await untilResponded(store);
  await store.put('a', [twoParts]);
  t.equal(completionsCount, 1);
});

t.test('NoSuchUpload at the completion → a success only if the object is there', async (t) => {
  const withEnd = (end: Buffer) =>
    storeWith(
      t,
      multipart(({ method }, response) => (method === 'GET' ? response.end(end) : failure(response, 404, 'NoSuchUpload'))),
    );
  await t.resolves((await withEnd(twoParts.subarray(-5))).put('a', [twoParts]));
  await t.rejects((await withEnd(Buffer.from('older'))).put('a', [twoParts]), /the upload was aborted/);
});

t.test('the region with an endpoint → from the option, the environment, the profile, or us-east-1', async (t) => {
  const regionWith = async (environment: Record<string, string>, region?: string): Promise<string | undefined> => {
    Object.assign(process.env, environment);
    const store = await storeWith(t, ({ headers }, response) => response.end(headers.authorization), { region });
    return /Credential=id\/\d+\/([\w-]+)/.exec(String(await store.get('a')))?.[1];
  };
  t.equal(await regionWith({}), 'us-east-1');
  t.equal(await regionWith({ AWS_CONFIG_FILE: join(t.testdir({ config: '[default]\nregion = eu-north-1\n' }), 'config') }), 'eu-north-1');
  t.equal(await regionWith({ AWS_REGION: 'eu-west-2' }), 'eu-west-2');
  t.equal(await regionWith({}, 'ap-south-1'), 'ap-south-1');
});

/** A bucket whose object `ledgers/1` is deleted, and whose `ledgers/2` is not. Its listing has one version on each page. */
function versioned(fault: string) {
  const versions = [
    { Key: 'ledgers/1', VersionId: 'marker', IsLatest: true },
    { Key: 'ledgers/1', VersionId: 'secret', IsLatest: false },
    { Key: 'ledgers/2', VersionId: 'live', IsLatest: true },
  ];
  const left = new Set(versions.map(({ VersionId }) => VersionId));
  const reply: Reply = (request, response) => {
    const query = new URL(request.url as string, 'http://s3').searchParams;
    const id = query.get('versionId');
    if (query.has('versions')) {
      if (fault === 'unlisted' || fault === 'unversioned') return failure(response, 403, 'AccessDenied');
      const after = versions.findIndex(({ VersionId }) => VersionId === query.get('version-id-marker'));
      const next = versions.slice(after + 1).find(({ VersionId }) => left.has(VersionId));
      if (next === undefined) return response.end('<Result></Result>');
      const tag = next.VersionId === 'marker' ? 'DeleteMarker' : 'Version';
      const fields = Object.entries(next).map(([name, value]) => `<${name}>${value}</${name}>`);
      const marker = fault === 'markers as on MinIO' ? `${next.Key}[minio_cache:v2,return:]` : next.Key;
      const more = `<IsTruncated>true</IsTruncated><NextKeyMarker>${marker}</NextKeyMarker><NextVersionIdMarker>${next.VersionId}</NextVersionIdMarker>`;
      return response.end(`<Result><${tag}>${fields.join('')}</${tag}>${more}</Result>`);
    }
    if (id !== null && fault === 'locked') return failure(response, 403, 'AccessDenied');
    if (id !== null && fault !== 'ignored') left.delete(id);
    return response.writeHead(204, fault === 'unversioned' ? {} : { 'x-amz-delete-marker': 'true' }).end();
  };
  return { reply, left };
}

for (const [fault, reason, left] of [
  ['none', undefined, ['live']],
  ['markers as on MinIO', undefined, ['live']],
  ['unversioned', undefined, undefined],
  ['unlisted', /refuses to list them \(AccessDenied\)/, undefined],
  ['locked', /refuses to delete a version of ledgers\/1 \(AccessDenied\)/, ['marker', 'secret', 'live']],
  ['ignored', /keeps a version of ledgers\/1/, undefined],
] as const)
  t.test(`erasing versions, with the fault "${fault}" → it says whether one stays`, async (t) => {
    const bucket = versioned(fault);
    const store = await storeWith(t, bucket.reply);
    const found = await store.eraseVersions('ledgers/', () => true);
    if (reason === undefined) t.equal(found, undefined);
    else t.match(found, reason);
    if (left !== undefined) t.same([...bucket.left], left);
  });

t.test(
  'erasing versions, a request times out and a token expires → both are retried; wrong credentials → no missing permission is blamed',
  async (t) => {
    const bucket = versioned('none');
    const faults = new Map([
      ['GET', 'RequestTimeout'],
      ['DELETE', 'ExpiredToken'],
    ]);
    const store = await storeWith(t, (request, response, body) => {
      const code = faults.get(request.method as string);
      faults.delete(request.method as string);
      return code === undefined ? bucket.reply(request, response, body) : failure(response, 400, code);
    });
    t.same([await store.eraseVersions('ledgers/', () => true), [...bucket.left], faults.size], [undefined, ['live'], 0]);
    const refusing = await storeWith(t, (request, response, body) =>
      request.method === 'GET' ? failure(response, 403, 'InvalidAccessKeyId') : bucket.reply(request, response, body),
    );
    await t.rejects(
      refusing.eraseVersions('ledgers/', () => true),
      /InvalidAccessKeyId/,
    );
  },
);
