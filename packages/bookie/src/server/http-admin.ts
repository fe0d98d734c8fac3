import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { DaybookError, type Logger, type Metrics } from '@daybook/runtime';
import { closeHttpServer, isFromThisMachine } from '@daybook/runtime/internal';
import { type CertificateFiles, createHttpServer } from '@daybook/runtime/real';
import { type AdminMethod, type AdminRoute, adminMethods, bodyBytesMax, parseBody, statusOf } from './admin-route.ts';
import { bookieHttpErrors } from './http-errors.ts';

export type { AdminHandler, AdminMethod, AdminRequest, AdminRoute } from './admin-route.ts';
export { bookieHttpErrors } from './http-errors.ts';

export interface BookieHttpOptions {
  /** Where metrics, health and status are read; changes are taken from this machine only. */
  host: string;
  /** 0 takes a free one. */
  port: number;
  /** With them it takes only encrypted connections. */
  certificates?: CertificateFiles | undefined;
  metrics: Metrics;
  /** The process works. */
  isHealthy(): boolean;
  /** It takes and serves entries, and has told the cluster so. */
  isReady(): boolean;
  /** What speaks against restarting the next bookie, for `/readyz?for=rollout`; undefined when nothing does. */
  rolloutObstacle?(): Promise<string | undefined>;
  /** Paths of the administration service. */
  routes?: readonly AdminRoute[];
  /** The reason to refuse a request with 401; undefined admits it. */
  refusalOf?(request: IncomingMessage): string | undefined;
  logger: Logger;
}

export interface BookieHttp extends AsyncDisposable {
  readonly port: number;
  close(): Promise<void>;
}

/** `/metrics`, `/healthz`, `/readyz`, BookKeeper's `/heartbeat`, and the routes that were given. */
export async function startBookieHttp(options: BookieHttpOptions): Promise<BookieHttp> {
  const routes = new Map((options.routes ?? []).map((route) => [route.path, route]));
  const server = createHttpServer(options.certificates, (request, response) => {
    answer(options, routes, request, response).catch((error: unknown) => {
      options.logger.error({ error }, 'an HTTP request failed');
      response.destroy();
    });
  });
  const address = `${options.host}:${options.port}`;
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error) => reject(bookieHttpErrors.LISTEN(address, error.message, { cause: error })));
    server.listen(options.port, options.host, resolve);
  });
  const { port } = server.address() as AddressInfo;
  options.logger.info({ port }, 'bookie HTTP service is listening');
  const close = (): Promise<void> => closeHttpServer(server);
  return { port, close, [Symbol.asyncDispose]: close };
}

async function answer(
  options: BookieHttpOptions,
  routes: ReadonlyMap<string, AdminRoute>,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const [path = '/', query = ''] = (request.url ?? '/').split('?', 2);
  const refusal = options.refusalOf?.(request);
  if (refusal !== undefined) {
    response.setHeader('www-authenticate', 'Bearer');
    respondError(request, response, 401, bookieHttpErrors.REFUSED(refusal));
    return;
  }
  const plain = await plainAnswer(options, path, new URLSearchParams(query));
  if (plain !== undefined) {
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    const { code, text, type } = isRead ? plain : { code: 405, text: 'only GET is allowed\n', type: textType };
    if (!isRead) response.setHeader('allow', 'GET, HEAD');
    response.writeHead(code, { 'content-type': type }).end(request.method === 'HEAD' ? undefined : text);
    return;
  }
  const route = routes.get(path.replace(/(?<=.)\/$/, ''));
  if (route === undefined) {
    respondError(request, response, 404, bookieHttpErrors.NOT_FOUND(`${path} here; the paths are in docs/reference/bookie-admin-api.md`));
    return;
  }
  await answerRoute(options, route, { query: new URLSearchParams(query), request, response });
}

const textType = 'text/plain; charset=utf-8';

async function plainAnswer(
  options: BookieHttpOptions,
  path: string,
  query: URLSearchParams,
): Promise<{ code: number; text: string; type: string } | undefined> {
  switch (path) {
    case '/metrics':
      return { code: 200, text: await options.metrics.text(), type: options.metrics.contentType };
    case '/heartbeat':
      return { code: 200, text: 'OK\n', type: textType };
    case '/healthz':
      return options.isHealthy()
        ? { code: 200, text: 'ok\n', type: textType }
        : { code: 503, text: 'failed: the bookie must be restarted\n', type: textType };
    case '/readyz':
      return readiness(options.isReady() ? await obstacleFor(options, query.get('for')) : 'it is not registered, or its metadata session is lost');
    default:
      return undefined;
  }
}

function obstacleFor(options: BookieHttpOptions, purpose: string | null): Promise<string | undefined> | undefined {
  return purpose === 'rollout' ? options.rolloutObstacle?.() : undefined;
}

function readiness(obstacle: string | undefined): { code: number; text: string; type: string } {
  return obstacle === undefined ? { code: 200, text: 'ready\n', type: textType } : { code: 503, text: `not ready: ${obstacle}\n`, type: textType };
}

async function answerRoute(
  { logger }: BookieHttpOptions,
  route: AdminRoute,
  { query, request, response }: { query: URLSearchParams; request: IncomingMessage; response: ServerResponse },
): Promise<void> {
  const method = (request.method === 'HEAD' ? 'GET' : request.method) as AdminMethod;
  const handler = adminMethods.includes(method) ? route[method] : undefined;
  if (handler === undefined) {
    const allowed = adminMethods.filter((each) => route[each] !== undefined);
    response.setHeader('allow', allowed.join(', '));
    respondError(request, response, 405, bookieHttpErrors.BAD_REQUEST(`method ${request.method} is not allowed; use ${allowed.join(', ')}`));
    return;
  }
  if (method !== 'GET' && !isFromThisMachine(request)) {
    const text = "this API accepts changes from this machine only, and never from a web page: run the command on the bookie's host";
    respondError(request, response, 403, bookieHttpErrors.REFUSED(text));
    return;
  }
  if (method !== 'GET' && request.headers['if-match'] !== undefined) {
    respondError(request, response, 400, bookieHttpErrors.BAD_REQUEST('nothing was changed: this route cannot check If-Match'));
    return;
  }
  try {
    const body = method === 'PUT' ? parseBody(await readBody(request)) : undefined;
    respondJson(request, response, 200, await handler({ query, body }));
  } catch (error) {
    if (error instanceof DaybookError) {
      respondError(request, response, statusOf(error), error);
      return;
    }
    // Its text is for the log alone.
    logger.error({ error, path: route.path }, 'an administration request failed');
    respondJson(request, response, 500, { error: "internal error; see the bookie's log" });
  }
}

function respondError(request: IncomingMessage, response: ServerResponse, status: number, error: DaybookError): void {
  respondJson(request, response, status, { error: error.message, code: error.code });
}

function respondJson(request: IncomingMessage, response: ServerResponse, status: number, value: unknown): void {
  // A body that nobody reads would hold the connection up.
  if (status >= 400 && !request.complete) response.setHeader('connection', 'close');
  response.writeHead(status, { 'content-type': 'application/json; charset=utf-8' });
  response.end(request.method === 'HEAD' ? undefined : `${JSON.stringify(value ?? null)}\n`);
}

async function readBody(request: IncomingMessage): Promise<string> {
  const parts: Buffer[] = [];
  let bytes = 0;
  // Not destroyed when it is too much: the answer goes the same way.
  for await (const part of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > bodyBytesMax) throw bookieHttpErrors.TOO_LARGE(bodyBytesMax);
    parts.push(part);
  }
  return Buffer.concat(parts).toString('utf8');
}
