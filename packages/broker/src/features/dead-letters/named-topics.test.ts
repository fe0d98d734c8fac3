import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../../front-ends/shared/testing/tokens.ts';

t.test("a topic named -DLQ → escapes the namespace's expiry only with messages of a role that consumes", async (t) => {
  const { base, broker } = await frontEndUnderTest(t, { config: withTokens });
  const post = async (role: string, path: string, body: unknown) => rest(base, 'POST', path, JSON.stringify(body), { headers: await as(role) });
  for (const role of ['writer', 'worker']) await post('root', `/admin/v2/namespaces/public/default/permissions/${role}`, ['produce']);
  await post('root', '/admin/v2/persistent/public/default/orders/permissions/worker', ['consume']);
  const name = parseTopicName('orders-s-DLQ');
  const isExemptAfter = async (role: string) => {
    await post(role, `/topics/persistent/public/default/${name.local}`, { messages: [{ payload: 'x' }] });
    await broker.topics.unload(name);
    return (await broker.topics.load(name, { create: false })).deadLetters.isExemptFromExpiry;
  };
  t.equal(await isExemptAfter('writer'), false);
  t.equal(await isExemptAfter('worker'), true);
  t.equal(await isExemptAfter('writer'), true, 'nor can the writer make dead letters expire');
});
