import { createServer, type IncomingHttpHeaders, IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import type { Clock, DaybookError, Logger, Random } from '@daybook/runtime';
import { keepDescriptorReserve, takeTurn } from '@daybook/runtime/internal';
import { rareWarnings } from '@daybook/runtime/real';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import type { MessageMemory } from '../../common/memory/message-memory.ts';
import { hangUpRefusing } from '../../common/sockets/hang-up.ts';
import type { Access } from '../shared/access.ts';
import type { ClientConnections } from '../shared/client-connections.ts';
import { type ConnectionLimits, listenBacklog } from '../shared/connection-limits.ts';
import { withoutQuery } from '../shared/credentials.ts';
import { type Refused, statusOf } from '../shared/error-mapping.ts';
import { closedEvent, eventHeaders, isEventSource, retryField } from '../shared/event-request.ts';
import { clientHeaders, clientOf } from '../shared/forward.ts';
import { parseQuery, parseRequestTarget } from '../shared/request-target.ts';
import { admit } from './admit.ts';
import { type Answer, answerWith, forUserAgent, reasonAnswer, textAnswer, Unreadable } from './answer.ts';
import { auditRequest } from './audit.ts';
import { callerOfRequest, routedUrl } from './call.ts';
import { jsonBodyText, parseJsonBody, unquoteScalars } from './json-body.ts';
import { chargeResponse, readBody } from './request-memory.ts';
import type { RouteSink } from './route.ts';
import { type JsonSchema, routesOf, validatorOf } from './route.ts';
import { laterFeature } from './routes/base/later-features.ts';

export interface HttpServerOptions {
  addRoutes(routes: RouteSink): void;
  clock: Clock;
  random: Random;
  logger: Logger;
  bodyBytesMax: number;
  memory: MessageMemory;
  access: Access;
  connections: Pick<ConnectionLimits, 'opened' | 'refusalOf'>;
  clients?: Pick<ClientConnections, 'requested'>;
  gate: Pick<BrokerGate, 'identify' | 'check' | 'isBroker' | 'audit'>;
  /** Takes over the connection. */
  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void;
}

const requestMs = 60_000;
/** An estimate, by which a burst of requests is spread over turns of the event loop. */
const requestCpuMs = 0.25;
/** Longer than load balancers keep idle connections, so that none sends a request into one that is being closed. Google's keeps them for 600 s. */
const keepAliveMs = 620_000;

/** The longest name in a path that Fastify's router takes: any. Too long ones are refused by who knows what they name. */
const maxParamLength = 1024 * 1024;

export interface HttpServer {
  readonly server: Server;
  listen(where: { readonly host: string; readonly port: number }): Promise<void>;
  /** No new connections; resolves when the last answer is given. */
  close(): Promise<void>;
}

type RequestHandler = (request: IncomingMessage, response: ServerResponse) => void;

interface RestApp {
  readonly handler: RequestHandler;
  close(): Promise<void>;
}

/**
 * Listens at once, and learns its routes when the first request comes: that takes longer than all the rest of a start, and clients that only open WebSockets need
 * none of them.
 */
export function createHttpServer(options: HttpServerOptions): HttpServer {
  let app: Promise<RestApp> | undefined;
  let isClosing = false;
  let answer: RequestHandler = (request, response) => {
    const made = createRestApp(options);
    app = made;
    answer = (...call) => void made.then(({ handler }) => handler(...call));
    void made.then(({ handler }) => {
      answer = handler;
    });
    answer(request, response);
  };
  const settings = { IncomingMessage: Request, requestTimeout: requestMs, keepAliveTimeout: keepAliveMs };
  const server = createServer(settings, (request, response) => {
    // While it closes, Fastify responds with 503 by itself.
    const serve = (): unknown => (isClosing && isEventSource(request) ? request.socket.destroy() : answer(request, response));
    const inTurn = (): void => void takeTurn(options.clock, `address ${request.socket.remoteAddress}`, requestCpuMs).then(serve);
    // A pipelined request waits for the response before it, so a connection holds one response at a time.
    if (response.socket === null) response.once('socket', inTurn);
    else inTurn();
  });
  keepDescriptorReserve(server, rareWarnings(options));
  // Also for those with TLS, which come from a listener of their own.
  server.on('connection', (socket: Socket) => options.connections.opened(socket));
  server.on('upgrade', options.upgrade);
  server.on('clientError', (error, socket) => answerMalformed(error, socket as Socket, options.clock));
  return {
    server,
    listen: ({ host, port }) =>
      new Promise((resolve, reject) => server.once('error', reject).listen({ port, host, backlog: listenBacklog }, resolve)),
    close: async () => {
      isClosing = true;
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      server.closeIdleConnections();
      await (await app)?.close();
      await closed;
    },
  };
}

/** Fastify finds the route, reads the request, checks it against the route's schema and writes the answer. */
async function createRestApp(options: HttpServerOptions): Promise<RestApp> {
  const { default: Fastify } = await import('fastify');
  let handler: RequestHandler = () => {};
  const app = Fastify({
    logger: false,
    // The connections are not its own.
    serverFactory: (given) => {
      handler = given;
      return createServer();
    },
    // Answers are texts already when Fastify gets them: nothing is made of their schemas here.
    schemaController: { compilersFactory: { buildValidator: () => validatorOf as never, buildSerializer: () => () => String } },
    return503OnClosing: true,
    routerOptions: {
      ignoreDuplicateSlashes: true,
      ignoreTrailingSlash: true,
      maxParamLength,
      querystringParser: (text) => Object.fromEntries(parseQuery(text) ?? []),
    },
    rewriteUrl: ({ url = '/' }) => routedUrl(url),
    // Paths that its router cannot decode.
    frameworkErrors: (_error, request, reply) => send(reply, refusalOf(request, options) ?? brokenEscape, options),
    exposeHeadRoutes: false,
  });
  app.removeAllContentTypeParsers();
  app.decorateRequest('bytes', null);
  app.decorateRequest('identity', null);
  app.decorateRequest('client', null);
  app.addContentTypeParser('*', async (request: FastifyRequest, payload: IncomingMessage) => {
    const { bodyBytesMax: bytesMax = options.bodyBytesMax } = request.routeOptions.config;
    request.bytes = await readBody(request, payload, { bytesMax, memory: options.memory, admit: () => admit(request, options.gate) });
  });
  app.addHook('onRequest', async (request, reply) => {
    const { raw, routeOptions } = request;
    request.client = await clientOf(raw, options.gate, 'rest');
    // Forwarded calls copy the headers, so this also replaces an address that the client has made up.
    Object.assign(raw.headers, clientHeaders(request.client));
    const refusal = await options.connections.refusalOf(raw);
    if (refusal === undefined) return;
    reply.header('connection', 'close');
    // An overloaded broker is not to be taken for a dead one.
    if (routeOptions.config.rule === 'anybody' || routeOptions.config.rule === 'metrics reader') return;
    // Many clients listen only when they have sent everything.
    await finished(raw.resume()).catch(() => undefined);
    throw refusal;
  });
  app.addHook('preValidation', async (request, reply) => {
    const refusal = refusalOf(request, options, request.routeOptions.url === '/console/*');
    if (refusal !== undefined) return send(reply, refusal, options);
    await admit(request, options.gate);
    if (request.identity !== null && request.client?.through === undefined) options.clients?.requested(request.socket, callerOfRequest(request));
    const asked = request.routeOptions.schema?.body as JsonSchema | undefined;
    if (asked !== undefined && request.bytes !== null) {
      const read = asked.contentMediaType === undefined ? parseJsonBody : jsonBodyText;
      request.body = unquoteScalars(read(request.headers['content-type'], request.bytes), asked);
    }
    return undefined;
  });
  options.addRoutes(routesOf(app, (reply, answer) => send(reply, answer, options)));
  app.setNotFoundHandler((request, reply) => send(reply, noRoute(app, request), options));
  app.setErrorHandler((error, request, reply) => send(reply, answerOf(error, request.originalUrl, options), options));
  await app.ready();
  return { handler, close: () => app.close() };
}

/**
 * A request whose `Upgrade` header counts only when it asks for a WebSocket at a path of theirs. Left to itself, Node hands every upgrade to whoever listens
 * for WebSockets, and clients that merely offer HTTP/2, as Java's does with each new connection, would be refused.
 */
class Request extends IncomingMessage {
  /** Not private, because Node's constructor sets it. */
  declare isUpgradeOffered: boolean;

  get upgrade(): boolean {
    return (
      this.isUpgradeOffered && this.method === 'GET' && this.headers.upgrade?.toLowerCase() === 'websocket' && this.url?.startsWith('/ws/') === true
    );
  }

  set upgrade(isOffered: boolean) {
    this.isUpgradeOffered = isOffered;
  }
}

const brokenEscape = reasonAnswer(400, 'Bad Message 400: the path or query has a broken escape');

/** What is answered whatever the route: to pages that may not use this broker, to browsers that ask whether they may, and to what nobody can decode. */
function refusalOf({ method, headers, originalUrl }: FastifyRequest, options: HttpServerOptions, isStaticFile = false): Answer | undefined {
  try {
    // Browsers send Origin for a page's own scripts, and behind a proxy it differs from Host. The files hold no secret.
    options.access.check(isStaticFile ? { host: headers.host } : headers);
  } catch (error) {
    return answerOf(error, originalUrl, options);
  }
  return preflightAnswer(method, headers) ?? (parseRequestTarget(originalUrl) === undefined ? brokenEscape : undefined);
}

/** The answer to a browser that asks whether a page may send what it wants to send; undefined when it is no such question. */
function preflightAnswer(method: string, headers: IncomingHttpHeaders): Answer | undefined {
  if (method !== 'OPTIONS' || headers['access-control-request-method'] === undefined) return undefined;
  return answerWith(204, {
    'access-control-allow-methods': 'GET, HEAD, PUT, POST, DELETE',
    'access-control-allow-headers': String(headers['access-control-request-headers'] ?? ''),
    'access-control-max-age': '600',
  });
}

function noRoute(app: FastifyInstance, { method, originalUrl }: FastifyRequest): Answer {
  const segments = parseRequestTarget(originalUrl)?.segments ?? [];
  if (segments[0] === 'ws') return reasonAnswer(405, 'HTTP method GET is not supported by this URL: open it as a WebSocket');
  const later = laterFeature(segments);
  if (later !== undefined) return reasonAnswer(later.status, later.message);
  const allowed = ['DELETE', 'GET', 'POST', 'PUT', 'HEAD'].filter((each) => app.findRoute({ method: each, url: originalUrl }) !== null);
  if (allowed.length === 0) return reasonAnswer(404, 'Not Found: there is nothing at this path');
  const allow = [...allowed, 'OPTIONS'].join(', ');
  if (method === 'OPTIONS') return answerWith(200, { allow }, '');
  const refusal = reasonAnswer(405, `Method Not Allowed: this path takes ${allow}`);
  return { ...refusal, headers: { ...refusal.headers, allow } };
}

/** Expected errors say what they have to say; everything else is logged under an id and answered without details. */
function answerOf(error: unknown, url: string, options: HttpServerOptions): Answer {
  if (error instanceof Unreadable) return textAnswer(error.status, error.message);
  const status = statusOf(error);
  if (status !== undefined)
    return { ...reasonAnswer(status, (error as Error).message, (error as Refused | DaybookError).code), error: error as Error };
  const requestError = clientFault(error);
  if (requestError !== undefined) return requestError;
  const errorId = Buffer.from(options.random.bytes(6)).toString('hex');
  options.logger.error({ error, errorId, url: withoutQuery(url) }, 'a request failed unexpectedly');
  return reasonAnswer(500, `An unexpected error occurred in the server; its log has the details under error id ${errorId}`);
}

/** What Fastify finds wrong with a request itself: a content type that is none, for example. */
function clientFault(error: unknown): Answer | undefined {
  if (typeof error !== 'object' || error === null || !('statusCode' in error) || !('code' in error)) return undefined;
  const { statusCode, code } = error;
  if (typeof statusCode !== 'number' || statusCode < 400 || statusCode > 499 || typeof code !== 'string' || !code.startsWith('FST_'))
    return undefined;
  return reasonAnswer(statusCode, 'Bad Request: the body cannot be read');
}

function send(reply: FastifyReply, answer: Answer, { access, memory, gate }: HttpServerOptions): FastifyReply {
  auditRequest(gate.audit, reply.request, answer);
  const { status, headers, body } = forUserAgent(forEventSource(answer, reply.request.raw), reply.request.headers['user-agent']);
  const allHeaders = { ...headers, ...access.headers(reply.request.headers) };
  if (answer.writeBody !== undefined) {
    answer.writeBody(reply.hijack().raw.writeHead(status, { ...allHeaders, connection: 'close' }));
    return reply;
  }
  for (const [name, value] of Object.entries(allHeaders)) {
    // Fastify writes names small, and Pulsar's Java library finds the properties of a message only under a name with capital letters.
    if (name.startsWith('X-')) reply.raw.setHeader(name, value);
    else reply.header(name, value);
  }
  if (body !== undefined && !(body instanceof IncomingMessage)) chargeResponse(reply.request, reply.raw, memory, body.length);
  // With a body Fastify would add a content type: an empty one has none.
  return reply.code(status).send(body === '' ? undefined : body);
}

/** An outage must not end an `EventSource`. One that resumes can also meet its own dead connection, or many others, at a limit. */
function forEventSource(answer: Answer, request: IncomingMessage): Answer {
  const isPassing = answer.status >= 500 || (answer.status === 429 && request.headers['last-event-id'] !== undefined);
  if (!isPassing || !isEventSource(request)) return answer;
  return answerWith(200, eventHeaders, retryField + closedEvent(answer.error?.message ?? 'see the log of the broker'));
}

/** Bytes that are no HTTP request. */
function answerMalformed(error: NodeJS.ErrnoException, socket: Socket, clock: Clock): void {
  if (error.code === 'ECONNRESET' || socket.destroyed || !socket.writable) {
    socket.destroy();
    return;
  }
  hangUpRefusing(socket, clock, error.code === 'HPE_HEADER_OVERFLOW' ? 431 : error.code === 'ERR_HTTP_REQUEST_TIMEOUT' ? 408 : 400);
}
