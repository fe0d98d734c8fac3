// Level: integration

import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { RawClient } from './front-ends/binary/testing/raw-client.ts';
import { Authority } from './front-ends/shared/testing/authority.ts';
import { frontEndUnderTest } from './front-ends/shared/testing/front-end-under-test.ts';
import { withTokens } from './front-ends/shared/testing/tokens.ts';

t.test('only a TLS port for the binary protocol → a client certificate gives the role, also through a relay', async (t) => {
  const authority = new Authority(t);
  authority.sign('broker');
  const tls = {
    port: 0,
    certificateFile: authority.file('broker.pem'),
    keyFile: authority.file('broker.key'),
    trustedFile: authority.file('ca.pem'),
  };
  const options = { config: withTokens, binary: { port: undefined, tls } };
  const near = await frontEndUnderTest(t, options);
  const far = await frontEndUnderTest(t, { ...options, cluster: near.cluster });
  await far.broker.topics.create(parseTopicName('t'), new Map());
  t.equal(near.frontEnd.binary.urls.brokerServiceUrl, undefined);
  const [entrance, owner] = [near, far].map(({ frontEnd }) => new URL(frontEnd.binary.urls.brokerServiceUrlTls));
  const produce = async (identity) => {
    const client = new RawClient(connect({ host: '127.0.0.1', port: Number(entrance.port), ca: readFileSync(tls.trustedFile), ...identity }));
    const hello = await client.connect({ authMethodName: 'tls', proxyToBrokerUrl: owner.host });
    return hello.type === 'CONNECTED' ? client.ask('PRODUCER', { topic: 't', producerId: 1n, requestId: 1n }) : hello;
  };
  t.match(await produce(authority.sign('root')), { type: 'PRODUCER_SUCCESS' });
  t.match(await produce(authority.sign('app')), { command: { error: 'AuthorizationError' } });
  t.match(await produce(new Authority(t).sign('root')), { command: { error: 'AuthenticationError' } });
});
