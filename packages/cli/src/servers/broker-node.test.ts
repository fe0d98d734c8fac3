import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { brokerConfigSchema } from '@daybook/broker';
import { Authority, RawClient, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { MemoryCluster } from '@daybook/ledger/testing';
import { MemoryTree } from '@daybook/metadata';
import { MessageEncoder } from '@daybook/proto';
import { type Clock, loadConfig, Metrics, silentLogger } from '@daybook/runtime';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import { freePort } from '@daybook/runtime/testing';
import t from 'tap';
import { startBrokerNode } from './broker-node.ts';

const host = '127.0.0.1';
const random = new RealRandom();

/** Starts a broker over bookies in memory. `onAppend` hears of each batch that a bookie gets. */
function start(clock: Clock, flags: Record<string, unknown>, onAppend = (_: { delayMs: number }): void => {}) {
  const cluster = new MemoryCluster({ clock, random, bookiesCount: 2 });
  const connect = ({ bookieId }) => {
    const bookie = cluster.bookie(bookieId);
    const connection = bookie.connect();
    const append = connection.service.append.bind(connection.service);
    connection.service.append = (...request) => {
      onAppend(bookie);
      append(...request);
    };
    return connection;
  };
  return startBrokerNode({
    parts: { clock, random, logger: silentLogger, metrics: new Metrics() },
    config: loadConfig({ schema: brokerConfigSchema, flags: { brokerServicePort: '0', ...flags } }),
    store: new MemoryTree().openSession({ clock }),
    registry: cluster.registry,
    connect,
    host,
    port: 0,
    brokerId: `${host}:0`,
  });
}

t.test('webServicePortTls and brokerServicePortTls → each serves its protocol over TLS, and only to clients with a token', async (t) => {
  const authority = new Authority(t);
  authority.sign('broker');
  const ca = readFileSync(authority.file('ca.pem'));
  const webPort = await freePort();
  const binaryPort = await freePort();
  const node = await start(new RealClock(), {
    ...withTokens,
    tlsCertificateFilePath: authority.file('broker.pem'),
    tlsKeyFilePath: authority.file('broker.key'),
    webServicePortTls: String(webPort),
    brokerServicePortTls: String(binaryPort),
  });
  t.teardown(() => node.close());
  const token = await tokenOf('root');
  const path = '/admin/v2/tenants';
  const headers = { authorization: `Bearer ${token}` };

  const statusOf = (request: object) =>
    new Promise((resolve, reject) =>
      get({ host, port: webPort, path, ca, agent: false, ...request }, (response) => resolve(response.resume().statusCode)).on('error', reject),
    );
  t.strictSame([await statusOf({ headers }), await statusOf({})], [200, 401]);
  await t.rejects(fetch(`http://${host}:${webPort}${path}`, { headers }), 'the TLS port refuses plaintext');
  t.equal((await fetch(`http://${node.address}${path}`, { headers })).status, 200, 'the plaintext port stays open');

  const responseTo = async (command: object): Promise<string> => {
    const client = new RawClient(connectTls({ host, port: binaryPort, ca }));
    const { type } = await client.connect(command);
    client.socket.destroy();
    return type;
  };
  t.strictSame([await responseTo({ authMethodName: 'token', authData: Buffer.from(token) }), await responseTo({})], ['CONNECTED', 'ERROR']);
});

/** A producer sends 200 messages at 2 per virtual millisecond after a warm-up. Returns the batches that each bookie gets of them. */
async function batchesCountWith(flags: Record<string, string>): Promise<number> {
  const queue = new EventQueue({ seed: 1 });
  /** The sockets are real, so virtual time passes only by `stepMs` for each turn of the event loop. */
  const complete = async <T>(promise: Promise<T>, stepMs: number): Promise<T> => {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (; !isSettled; await nextTurn()) await queue.runFor(stepMs);
    return promise;
  };
  let appendsCount = 0;
  const onAppend = (bookie: { delayMs: number }): void => {
    appendsCount++;
    // With immediate receipts, the producer would look like one that waits for each, and those are never paced.
    bookie.delayMs = 1.2;
  };
  const node = await complete(start(new SimClock(queue), flags, onAppend), 0);
  const client = new RawClient(node.serviceUrls[0]);
  client.socket.setNoDelay();
  try {
    await complete(client.connect(), 0);
    await complete(client.ask('PRODUCER', { topic: 'persistent://public/default/t', producerId: 1n, requestId: 1n }), 0);
    const encoder = new MessageEncoder('p');
    for (let sequenceId = 0; sequenceId < 450; sequenceId++) {
      if (sequenceId === 250) appendsCount = 0;
      client.send(
        'SEND',
        { producerId: 1n, sequenceId: BigInt(sequenceId) },
        encoder.encode({ sequenceId, publishTimeMs: 1, payload: Buffer.alloc(1) }),
      );
      // The response shows that the broker has read the message.
      client.send('PING', {});
      while ((await complete(client.next(), 0)).type !== 'PONG');
      await queue.runFor(0.5);
    }
    return appendsCount / 2;
  } finally {
    client.socket.destroy();
    await complete(node.close(), 10);
  }
}

t.test('journalAdaptiveGroupWrites → a steady stream goes to the bookies every 2 ms, and otherwise entry by entry', async (t) => {
  const paced = await batchesCountWith({});
  t.ok(paced >= 45 && paced <= 55, `${paced} batches in 100 ms`);
  t.equal(await batchesCountWith({ journalAdaptiveGroupWrites: 'false' }), 200);
});
