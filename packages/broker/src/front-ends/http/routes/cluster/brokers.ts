import type { BookieRegistry } from '@daybook/metadata';
import type { Metrics } from '@daybook/runtime';
import type { BrokerApi } from '../../../../admin/broker-api.ts';
import { clockHeader } from '../../../shared/broker-probes.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { type Answer, answerWith, notSupported, textAnswer } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { does, done, names, notYet, object, oneOf, plainText, query, type RouteSchema, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { forwardTo } from '../base/route-context.ts';

const root = '/admin/v2/brokers';

/** `/admin/v2/brokers`, and the probes for whoever watches the process. */
export function addBrokerRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const { settings } = broker;
  const brokersSchema = tells('Lists the active brokers', names);
  const brokers = () => broker.liveBrokers();
  routes
    .at(root, 'superuser')
    .get('', brokersSchema, brokers)
    .get(
      '/health',
      tells('Checks health with a test message', plainText, {
        querystring: query({ topicVersion: oneOf('topicVersion', 'V1', 'V2'), brokerId: text }),
      }),
      async (call) => {
        const { brokerId } = call.query;
        if (brokerId && brokerId !== broker.brokerId) return askOther(call, context, brokerId);
        await broker.checkHealth();
        return 'ok';
      },
    )
    .get('/leaderBroker', tells('Returns the leader broker', object('brokerId, serviceUrl')), async () => {
      const leader = await broker.leaderBroker();
      if (leader === undefined) throw new Refused(404, "Couldn't find leader broker");
      return { brokerId: leader, serviceUrl: `http://${leader}` };
    })
    // They are looked at with each message: a pass over them has nothing to do.
    .get('/backlog-quota-check', does('Triggers a backlog quota check'), () => {})
    .get('/configuration', tells('Lists the dynamic settings', names), () => settings.names)
    .get('/configuration/values', tells('Returns overridden settings', object('strings by name')), () => settings.values())
    .get('/configuration/runtime', tells('Returns the current settings', object('strings by name')), async () => ({
      ...settings.initial,
      ...(await settings.values()),
    }))
    .post('/configuration/:setting/:value', tells('Overrides a dynamic setting on all brokers', done), (call) =>
      settings.set(call.parameter('setting'), call.parameter('value')),
    )
    .delete('/configuration/:setting', tells('Removes the override of a dynamic setting', done), (call) => settings.unset(call.parameter('setting')))
    .get('/internal-configuration', tells('Returns the metadata store addresses', object('addresses')), () => {
      const { metadataStoreUrl } = broker;
      return {
        zookeeperServers: metadataStoreUrl,
        configurationStoreServers: metadataStoreUrl,
        metadataStoreUrl,
        configurationMetadataStoreUrl: metadataStoreUrl,
        ledgersRootPath: '/ledgers',
      };
    })
    .get('/:cluster', brokersSchema, brokers)
    .get('/:cluster/:broker/ownedNamespaces', tells('Lists the bundles that a broker owns', object('by bundle')), (call) => bundlesOf(call, context))
    .post('/shutdown', does('Shuts down the broker that gets the request, as SIGTERM does'), () => shutDown(context));
  routes
    .add('GET', `${root}/ready`, 'anybody', tells('Checks readiness to serve', plainText), () => ready(broker))
    .add('GET', `${root}/version`, 'known', tells("Returns the broker's version", plainText), () => broker.version)
    .add('*', `${root}/*`, 'superuser', notYet, (call) => {
      throw notSupported(`${call.method} ${call.parameter('*')} of a broker`);
    })
    .add('GET', '/healthz', 'anybody', tells('Liveness check: reports that the process is running', plainText), () => {
      const answer = textAnswer(200, 'ok');
      return { ...answer, headers: { ...answer.headers, [clockHeader]: String(context.clock.wallMs()) } };
    })
    .add('GET', '/', 'anybody', welcomeSchema, ({ headers }) => (headers.accept?.includes('text/html') ? toConsole : welcome(broker.version)))
    .add('GET', '/readyz', 'anybody', tells('Checks readiness to serve', plainText), () => {
      if (broker.isReady && broker.isOutOfSpace) throw new Refused(503, outOfSpace(broker.bookies));
      return ready(broker);
    });
}

/** The front end finishes its requests before it closes, so the response still goes out. */
function shutDown(context: RouteContext): void {
  if (context.shutDown === undefined) throw new Refused(405, 'This broker is embedded in another program, which must stop it');
  context.shutDown();
}

async function askOther(call: Call, context: RouteContext, brokerId: string): Promise<Answer> {
  if (!(await context.broker.liveBrokers()).includes(brokerId)) throw new Refused(404, `Broker id '${brokerId}' not found in available brokers.`);
  return forwardTo(context, call, brokerId);
}

/** Those with topics that somebody has used since the broker started. */
async function bundlesOf(call: Call, context: RouteContext): Promise<object> {
  const { broker } = context;
  const brokerId = call.parameter('broker');
  if (brokerId !== broker.brokerId) return askOther(call, context, brokerId);
  const assignment = { broker_assignment: 'shared', is_controlled: false, is_active: true };
  return Object.fromEntries(broker.topics.served().map(({ name }) => [`${name.namespaceName}/${broker.topics.bundleOf(name)}`, assignment]));
}

/** Browsers are led to the console. */
const welcomeSchema: RouteSchema = { summary: 'Returns a landing page with the version and main paths', response: { 200: plainText, 302: done } };
const toConsole: Answer = answerWith(302, { location: './console' }, '');

/** For everybody else who asks there. */
function welcome(version: string): string {
  return `This is a Daybook broker, version ${version}. It works.

  /console                                    topics, subscriptions and bookies, in a browser
  /admin/v2/brokers/health                    ok, when it can store and read messages
  /admin/v2/persistent/public/default         topics of the default namespace
  /metrics                                    for Prometheus

In a terminal: daybook produce my-topic -m hello
`;
}

function outOfSpace(bookies: BookieRegistry): string {
  const readOnly = bookies.list().filter(({ isWritable }) => !isWritable);
  const names = readOnly.map(({ bookieId }) => bookieId).join(', ');
  return `publishing is refused because too few bookies are writable (read-only: ${names}). If their disks are full, consume messages to free space`;
}

function ready({ isReady, cutOff }: BrokerApi): string {
  if (cutOff !== undefined) throw cutOff;
  if (!isReady) throw new Refused(503, 'the broker is not ready: it has no metadata session yet, or is shutting down');
  return 'ok';
}

export function addMetricsRoute(routes: Routes, { broker, clock }: RouteContext, metrics: Metrics | undefined): void {
  const rule = broker.gate.protectsMetrics ? 'metrics reader' : 'anybody';
  routes.add(
    'GET',
    '/metrics',
    rule,
    tells('Returns Prometheus metrics', plainText),
    async () => metrics && answerWith(200, { 'content-type': metrics.contentType }, await metrics.text(clock)),
  );
}
