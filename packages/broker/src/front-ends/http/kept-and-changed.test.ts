import { setTimeout as sleep } from 'node:timers/promises';
import { MessageEncoder } from '@daybook/proto';
import t from 'tap';
import { RawClient } from '../binary/testing/raw-client.ts';
import { rest } from '../shared/testing/front-end-under-test.ts';
import { as, tokenOf } from '../shared/testing/tokens.ts';
import { twoBrokers } from './testing/two-brokers.ts';

const shop = 'persistent/acme/shop';

t.test('what a form needs to know, through a broker that is not the owner', async (t) => {
  const { owner, other, call } = await twoBrokers(t);
  const publish = async (topic: string, payload: string) =>
    (await call('POST', `/topics/${shop}/${topic}`, { messages: [{ payload }] })).json.messagePublishResults[0].messageId;

  await t.test('If-Match with the ETag of an earlier read → the change is refused', async (t) => {
    const headers = await as('root');
    const tenant = (adminRoles) => ({ adminRoles, allowedClusters: ['standalone'] });
    for (const [read, write, first, second] of [
      ['tenants/acme', 'tenants/acme', tenant(['admin', 'a']), tenant(['admin', 'b'])],
      ['namespaces/acme/shop/policies/explain', 'namespaces/acme/shop/maxProducersPerTopic', 50, 60],
      ['namespaces/acme/shop/permissions', 'namespaces/acme/shop/permissions/r', ['produce'], ['consume']],
      [`${shop}/orders/permissions`, `${shop}/orders/permissions/s`, ['produce'], ['consume']],
    ]) {
      const version = (await fetch(`http://${other.base}/admin/v2/${read}`, { method: 'HEAD', headers })).headers.get('etag');
      const change = async (body, tag) =>
        (await rest(other.base, 'POST', `/admin/v2/${write}`, JSON.stringify(body), { headers: { ...headers, 'if-match': tag } })).status;
      t.equal(await change(first, `W/${version}`), 204, write);
      const saved = (await call('GET', read)).text;
      t.equal(await change(second, version), 412, write);
      t.equal((await call('GET', read)).text, saved);
    }
  });

  await t.test('a policy that would be stored as something else → refused', async (t) => {
    t.equal((await call('POST', 'namespaces/acme/shop/messageTTL', 0.5)).status, 412);
    t.equal((await call('POST', 'namespaces/acme/shop/backlogQuotaMap', { limitSize: 5, policy: 'producer_exception' })).status, 400);
  });

  await t.test('a stored message → what keeps it', async (t) => {
    const id = await publish('kept', 'a');
    const explain = (message = id) => call('GET', `${shop}/kept/message/${message}/explain`);
    const codes = async () => (await explain()).json.reasons.map(({ code }) => code);
    t.same(await codes(), ['no-subscription']);
    await call('PUT', `${shop}/kept/subscription/s`, 'earliest');
    t.match((await explain()).json.reasons, [{ code: 'unacknowledged', text: 'backlog of s' }]);
    await publish('kept', 'b');
    await call('POST', `${shop}/kept/subscription/s/skip/1`);
    t.same(await codes(), ['retention', 'ledger']);
    await call('POST', `${shop}/kept/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 });
    t.same(await codes(), ['ledger']);
    for (const [message, status] of [
      [`${id.split(':')[0]}:9`, 404],
      ['9999:0', 404],
      ['x', 400],
    ])
      t.equal((await explain(message)).status, status, message);
  });

  await t.test('a scan from a message → refuses an unknown one, and says when earlier ones are deleted', async (t) => {
    const scan = (body) => call('POST', `${shop}/parts/scan`, body);
    await call('PUT', `${shop}/parts/partitions`, 2);
    const from = await publish('parts', 'a');
    t.same((await scan({ from })).json.messages.length, 1);
    t.equal((await scan({ from: '9999:0' })).status, 404);
    t.equal((await scan({ from, direction: 'backward' })).status, 400);
    t.notOk((await scan({})).json.startsAfterDeleted);
    await call('DELETE', `${shop}/parts/truncate`);
    t.ok((await scan({ filter: { sinceMs: 1 } })).json.startsAfterDeleted);
  });

  await t.test("a scan from a message whose producer's clock is ahead → has the later messages of the other partitions", async (t) => {
    await call('PUT', `${shop}/skewed/partitions`, 2);
    await publish('skewed-partition-1', 'earlier');
    await sleep(5);
    const client = new RawClient(owner.frontEnd.binary.urls.brokerServiceUrl);
    t.teardown(() => client.socket.destroy());
    await client.connect({ authMethodName: 'token', authData: Buffer.from(await tokenOf('root')) });
    await client.ask('PRODUCER', { topic: 'acme/shop/skewed-partition-0', producerId: 1n, requestId: 1n });
    const entry = new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: Date.now() + 3_600_000, payload: Buffer.from('ahead') });
    const { messageId } = (await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entry)).command;
    await sleep(5);
    await publish('skewed-partition-1', 'later');
    const { json } = await call('POST', `${shop}/skewed/scan`, { from: `${messageId.ledgerId}:${messageId.entryId}:0` });
    t.same(json.messages.map(({ payload }) => atob(payload)).sort(), ['ahead', 'later']);
  });

  await t.test('a bookie that has not left → is not removed', async (t) => {
    t.match(await call('DELETE', 'bookies/members/b1'), { status: 409, text: 'decommission it' });
  });
});
