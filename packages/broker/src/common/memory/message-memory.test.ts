import { setMaxListeners } from 'node:events';
import { connect } from 'node:net';
import { encodeMessage, encodePulsarFrame } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { RawClient } from '../../front-ends/binary/testing/raw-client.ts';
import { fastClock, frontEndUnderTest, TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';

const large = `{"payload":"${'A'.repeat(4_000_000)}","context":"large"}`;
const acme = 'persistent/acme/shop/t';
const other = 'persistent/public/default/t';
const upgrade = (path) =>
  `GET /ws/v2/${path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n`;

/** No timer of a quarter second or more fires until `run`, so nobody is evicted before. Then time passes quickly. */
function stoppedClock() {
  const fast = fastClock(20);
  const running = new AbortController();
  setMaxListeners(0, running.signal);
  const after = (delayMs, task) => {
    if (delayMs < 250 || running.signal.aborted) return fast.after(delayMs, task);
    let timer = { cancel: () => running.signal.removeEventListener('abort', start) };
    const start = () => {
      timer = fast.after(delayMs, task);
    };
    running.signal.addEventListener('abort', start);
    return { cancel: () => timer.cancel() };
  };
  return Object.assign(fastClock(1), { after, run: () => running.abort() });
}

async function started(t) {
  const brokerClock = stoppedClock();
  t.teardown(brokerClock.run);
  const { base, broker, frontEnd } = await frontEndUnderTest(t, { brokerClock, binary: { port: 0 }, config: { inFlightMaxSizeMB: 64 } });
  await broker.directory.createTenant('acme', { adminRoles: [], allowedClusters: [broker.clusterName] });
  await fetch(`http://${base}/admin/v2/namespaces/acme/shop`, { method: 'PUT' });
  const sockets = [];
  t.teardown(() => sockets.map((socket) => socket.destroy()));
  const raw = (...parts) => {
    const socket = connect(Number(base.split(':')[1]), '127.0.0.1').on('error', () => {});
    for (const part of parts) socket.write(part);
    sockets.push(socket);
  };
  const binary = async () => {
    const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl);
    sockets.push(client.socket);
    await client.connect();
    return client;
  };
  return { base, memory: broker.memory, clock: brokerClock, raw, binary };
}

const uploads = {
  WebSocket: ({ raw }) =>
    raw(upgrade(`producer/${acme}`), Buffer.from([0x81, 0xff, 0, 0, 0, 0, 0, 0x3d, 0x09, 0, 0, 0, 0, 0]), Buffer.alloc(100_000)),
  REST: ({ raw }) => {
    for (let count = 0; count < 3; count++)
      raw(
        `POST /topics/${acme} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 1000000\r\n\r\n`,
        ' '.repeat(100_000),
      );
  },
  binary: async ({ binary }) => {
    const client = await binary();
    await client.ask('PRODUCER', { topic: 'acme/shop/t', producerId: 1n, requestId: 1n });
    const entry = encodeMessage({
      metadata: { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [] },
      payload: Buffer.alloc(4_000_000),
    });
    client.socket.write(encodePulsarFrame('SEND', { producerId: 1n, sequenceId: 0n }, entry).subarray(0, 100_000));
  },
};

for (const [name, upload] of Object.entries(uploads)) {
  t.test(`unfinished ${name} uploads → another tenant does not wait, and their own tenant only until they are closed`, async (t) => {
    const world = await started(t);
    const { base, memory } = world;
    for (let count = 0; count < 6; count++) await upload(world);
    await until(() => memory.receiving.isFull);
    t.same([...new Map(memory.receiving.usage()).keys()], ['acme']);
    t.ok(memory.receiving.taken <= memory.receiving.bytesMax * 0.75);
    for (const topic of [other, acme]) {
      if (topic === acme) world.clock.run();
      const producer = await TestClient.open(base, `producer/${topic}`);
      producer.send(large);
      t.match(await producer.take(1, 20_000), [{ result: 'ok', context: 'large' }]);
    }
  });
}

const consumers = {
  WebSocket: ({ raw }) => raw(upgrade(`reader/${acme}?messageId=earliest`)),
  REST: ({ raw }) => raw(`GET /admin/v2/${acme}/subscription/keep/position/1 HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(20)),
  binary: async ({ binary }, index) => {
    const client = await binary();
    const command = { topic: 'acme/shop/t', subscription: `s${index}`, subType: 'Exclusive', initialPosition: 'Earliest' };
    await client.ask('SUBSCRIBE', { ...command, consumerId: 1n, requestId: 1n });
    client.socket.pause();
    client.send('FLOW', { consumerId: 1n, messagePermits: 1000 });
  },
};

for (const [name, consume] of Object.entries(consumers)) {
  t.test(`${name} clients that do not read → large messages reach both tenants`, async (t) => {
    const world = await started(t);
    const { base, memory } = world;
    const publish = async (topic, count) => {
      await fetch(`http://${base}/admin/v2/${topic}/subscription/keep`, { method: 'PUT' });
      const producer = await TestClient.open(base, `producer/${topic}`);
      for (let index = 0; index < count; index++) producer.send(large);
      await producer.take(count, 20_000);
    };
    await publish(acme, 4);
    await publish(other, 1);
    for (let index = 0; index < 8; index++) await consume(world, index);
    await until(() => new Map(memory.delivering.usage()).get('acme') > memory.delivering.bytesMax / 2);
    for (const topic of [other, acme]) {
      if (topic === acme) world.clock.run();
      const consumer = await TestClient.open(base, `consumer/${topic}/keep?receiverQueueSize=1`);
      t.equal((await consumer.take(1, 20_000))[0].payload.length, 4_000_000);
    }
  });
}
