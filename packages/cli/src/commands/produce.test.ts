import { writeFileSync } from 'node:fs';
import t from 'tap';
import { runDaybook, temporaryFolder } from '../testing/run-daybook.ts';
import { site, take } from '../tools/backup/testing/site.ts';

const definition = {
  type: 'AVRO',
  schema: JSON.stringify({ type: 'record', name: 'Payment', fields: [{ name: 'cents', type: 'int' }] }),
};

t.test('a topic with a schema → text is encoded, an encoded file is kept, and nothing follows an invalid value', async (t) => {
  const { url, client, calls } = await site(t);
  await calls.json('POST', 'schemas/public/default/t/schema', definition);
  const consumer = await client.consumer('t', 's');
  const produce = (...words: string[]) => runDaybook(['produce', 't', '--url', url, ...words]);
  const file = `${temporaryFolder(t)}/value`;
  writeFileSync(file, Buffer.from([4]));
  t.match(await produce('--file', file), { code: 0 });
  t.match(await produce('-m', '{"cents":7}', '{"Cents":8}', '{"cents":9}'), { code: 1, errors: /message 2.*value.Cents is not a field/s });
  t.same(
    (await take(2, consumer)).map(({ payload, schemaVersion }) => [[...payload], schemaVersion]),
    [
      [[4], 0],
      [[14], 0],
    ],
  );
});
