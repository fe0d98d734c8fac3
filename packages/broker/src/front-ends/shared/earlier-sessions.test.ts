import t from 'tap';
import { frontEndUnderTest, rest, TestClient, TestCluster } from './testing/front-end-under-test.ts';
import { as, withTokens } from './testing/tokens.ts';

const key = 'k'.repeat(16);
/** Through another broker, which has lost its connection to this one. */
const isCut = ({ code }: { code: number }) => code === 1006 || code === 1012;
const paths = ['producer/persistent/public/default/t?producerName=p', 'consumer/persistent/public/default/t/s?subscriptionType=Exclusive'];

t.test('a client comes back while its old connection is taken for alive → it gets its place, on whichever broker; nobody else does', async (t) => {
  const options = { cluster: new TestCluster(), config: withTokens };
  const a = await frontEndUnderTest(t, options);
  const b = await frontEndUnderTest(t, options);
  const headers = await as('root');
  for (const partitions of [0, 4]) {
    if (partitions > 0) {
      t.equal((await rest(a.base, 'DELETE', '/admin/v2/persistent/public/default/t?force=true', undefined, { headers })).status, 204);
      await rest(a.base, 'PUT', '/admin/v2/persistent/public/default/t/partitions', String(partitions), { headers });
    }
    for (const path of paths) {
      const old = await TestClient.open(a.base, `${path}&session=${key}.1`, headers);
      for (const other of ['', `&session=${key}.1`, `&session=${'x'.repeat(16)}.2`, '&session=k.2']) {
        await t.rejects(TestClient.open(b.base, path + other, headers), { message: /409/ });
      }
      const next = await TestClient.open(b.base, `${path}&session=${key}.2`, headers);
      t.ok(isCut(await old.end()));
      const last = await TestClient.open(a.base, `${path}&session=${key}.3`, headers);
      t.ok(isCut(await next.end()));
      last.socket.close();
      await last.end();
    }
  }
});
