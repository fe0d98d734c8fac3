import { ownFeatureLevel, paths } from '@daybook/metadata';
import { decodeMessage, encodeMessage, MessageEncoder, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { topicErrors } from '../../common/contract/errors.js';
import { frontEndUnderTest, peersOf, rest, TestClient } from '../shared/testing/front-end-under-test.js';

const topics = '/admin/v2/persistent/public/default';
const config = { defaultNumberOfNamespaceBundles: 1 };

/** `old` owns every topic, advertises the previous level, and refuses the calls that other brokers send it by these names. */
async function mixed(t, unknownCalls) {
  const old = await frontEndUnderTest(t, { config });
  await rest(old.base, 'PUT', `${topics}/plain/subscription/s`);
  await rest(old.base, 'PUT', `${topics}/parts/partitions`, '2');
  await old.store.put(paths.broker(old.broker.brokerId), Buffer.from(JSON.stringify({ featureLevel: ownFeatureLevel - 1 })), 'any');
  const upgraded = await frontEndUnderTest(t, { cluster: old.cluster, config });
  await until(() => upgraded.broker.features.previousReleaseBrokerId === old.broker.brokerId, 'the level is known');
  const serve = old.broker.cluster.serve.bind(old.broker.cluster);
  old.broker.cluster.serve = (request) =>
    unknownCalls.includes(request.name) && request.caller?.through === undefined ? Promise.reject(topicErrors.UNSUPPORTED('It')) : serve(request);
  return { old, upgraded };
}

t.test('an owner lacks the calls → the request is passed on to it, and a report names it as silent', async (t) => {
  const { old, upgraded } = await mixed(t, ['subscriptions', 'stats', 'topicRows']);
  t.same((await rest(upgraded.base, 'GET', `${topics}/plain/subscriptions`)).json, ['s']);
  t.match(await rest(upgraded.base, 'GET', `${topics}/parts/partitioned-stats`), { status: 200, json: { metadata: { partitions: 2 } } });
  t.same((await rest(upgraded.base, 'GET', '/admin/v2/broker-stats/cluster/topics')).json.silent, [old.broker.brokerId]);
  t.equal((await rest(upgraded.base, 'DELETE', `${topics}/plain/subscription/s/connections`)).json.code, 'TOPIC_UPGRADE_PENDING');
});

t.test('a forwarded broadcast → only the share of this broker', async (t) => {
  const { old, upgraded } = await mixed(t, []);
  const headers = { 'x-daybook-forwarded': old.broker.brokerId };
  t.same((await rest(upgraded.base, 'GET', '/admin/v2/broker-stats/cluster/topics', undefined, { headers })).json, { rows: [] });
});

t.test('dead letters and calls in the peer messages of release 0.5.0 → they arrive', async (t) => {
  const { old, upgraded } = await mixed(t, []);
  const sender = { topicName: 'persistent://public/default/plain', subscription: 's' };
  const entry = new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: 1, payload: Buffer.from('a') });
  const entries = [encodeMessage(decodeMessage(Buffer.from(entry))).toString('base64')];
  const owner = upgraded.broker.cluster.at({ name: parseTopicName('dead') });
  await owner.call('topic', 'storeLetters', { sender, positions: [{ ledgerId: 7, entryId: 3 }], entries });
  t.same(await owner.call('topic', 'findLetters', { sender, wanted: ['7:3', '7:4'] }), ['7:3']);
  const heartbeat = { topic: sender.topicName, ofGroup: 'poll', body: {} };
  t.same(await peersOf(t, upgraded).call(old.broker.brokerId, 'segment', heartbeat), { is: 'lost' });
});

t.test('history and inboxes are refused until the upgrade is finished, and an ordinary reader is not', async (t) => {
  const { upgraded } = await mixed(t, []);
  const open = (kind, query = '') => TestClient.open(upgraded.base, `${kind}/persistent/public/default/parts${query}`);
  for (const [kind, query] of [['reader', '?last=1'], ['reader', '?startTime=0'], ['history'], ['inbox']])
    await t.rejects(open(kind, query), { status: 412, body: /Finish the rolling upgrade/ });
  (await open('reader', '?messageId=earliest')).socket.terminate();
});
