// Level: integration

import { setTimeout as sleep } from 'node:timers/promises';
import { MessageEncoder, parseTopicName } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import { CertificateFiles, RealClock } from '@daybook/runtime/real';
import { freePort, until } from '@daybook/runtime/testing';
import t from 'tap';
import { Forwarder } from '../shared/forward.ts';
import { Authority } from '../shared/testing/authority.ts';
import { frontEndUnderTest, TestCluster } from '../shared/testing/front-end-under-test.ts';
import { RawClient } from './testing/raw-client.ts';

t.setTimeout(120_000);
const sendsCount = 20;
const realClock = new RealClock();
/** A busy machine must not run into the deadline of the drain. */
const slowClock = Object.assign(new RealClock(), { sleep: (delayMs, stop) => realClock.sleep(20 * delayMs, stop) });

function brokerTls(t) {
  const authority = new Authority(t);
  authority.sign('broker');
  const files = { certificateFile: authority.file('broker.pem'), keyFile: authority.file('broker.key'), trustedFile: authority.file('ca.pem') };
  const certificates = new CertificateFiles(files, { clock: realClock, logger: silentLogger, settings: 'tests' });
  t.teardown(() => certificates.close());
  return async () => ({ certificates, tls: { port: await freePort(), ...files } });
}

/** A relayed producer whose sends wait for the bookies. */
async function withSendsInFlight(t, { usesTls = false, relayClock = slowClock }) {
  const cluster = new TestCluster();
  const tlsOptions = usesTls ? brokerTls(t) : undefined;
  const start = async (clock) => frontEndUnderTest(t, { cluster, clock, binary: { port: 0 }, ...(await tlsOptions?.()) });
  const owner = await start(slowClock);
  await owner.broker.topics.create(parseTopicName('t'), new Map());
  const relay = await start(relayClock);
  const client = new RawClient(relay.frontEnd.binary.urls.brokerServiceUrl);
  await client.connect({ proxyToBrokerUrl: new URL(owner.frontEnd.binary.urls.brokerServiceUrl).host });
  await client.ask('PRODUCER', { topic: 't', producerId: 1n, requestId: 1n });
  cluster.stall();
  for (let sequenceId = 0; sequenceId < sendsCount; sequenceId++) {
    const entry = new MessageEncoder('p').encode({ sequenceId, publishTimeMs: 1, payload: Buffer.alloc(1) });
    client.send('SEND', { producerId: 1n, sequenceId: BigInt(sequenceId) }, entry);
  }
  await client.ask('PING', {});
  return { cluster, client, owner, relay };
}

for (const usesTls of [false, true]) {
  for (const stopped of ['relay', 'owner']) {
    t.test(`the ${stopped} shuts down ${usesTls ? 'with' : 'without'} TLS → every send in flight gets its receipt`, async (t) => {
      const { cluster, client, ...brokers } = await withSendsInFlight(t, { usesTls });
      const closed = brokers[stopped].frontEnd.close();
      await sleep(100);
      cluster.resume();
      await Promise.all([closed, client.closed]);
      t.equal(client.frames.filter(({ type }) => type === 'SEND_RECEIPT').length, sendsCount);
    });
  }
}

t.test('the bookies stay silent → the relay still shuts down', async (t) => {
  const { client, relay } = await withSendsInFlight(t, { relayClock: realClock });
  await Promise.all([relay.frontEnd.close(), client.closed]);
  t.same(client.frames, []);
});

t.test('a broker cannot reach a live owner → after ten seconds its lookups send clients there directly, until it can again', async (t) => {
  const cluster = new TestCluster();
  let aheadMs = 0;
  const clock = Object.assign(new RealClock(), { monoMs: () => realClock.monoMs() + aheadMs });
  const owner = await frontEndUnderTest(t, { cluster, binary: { port: 0 } });
  await owner.broker.topics.create(parseTopicName('t'), new Map());
  const relay = await frontEndUnderTest(t, { cluster, clock, binary: { port: 0 } });
  const { brokerServiceUrl } = relay.frontEnd.binary.urls;
  const client = new RawClient(brokerServiceUrl);
  await client.connect();
  const isRelayed = async () => (await client.ask('LOOKUP', { topic: 't', requestId: 1n })).command.proxyThroughServiceUrl === true;
  const { tunnel } = Forwarder.prototype;
  Forwarder.prototype.tunnel = () => Promise.reject(new Error('no response'));
  t.teardown(() => Object.assign(Forwarder.prototype, { tunnel }));
  await new RawClient(brokerServiceUrl).connect({ proxyToBrokerUrl: new URL(owner.frontEnd.binary.urls.brokerServiceUrl).host });
  t.ok(await isRelayed());
  aheadMs = 10_000;
  t.notOk(await isRelayed());
  Forwarder.prototype.tunnel = tunnel;
  await until(isRelayed, 'the relay is offered again');
});
