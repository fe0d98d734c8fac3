import t from 'tap';
import { numbers, textsOf, twoBrokers } from './two-brokers.ts';

const scalable = 'scalable/public/default/ledger';

for (const owner of ['first', 'second'] as const)
  t.test(`a segment on the ${owner} broker is sealed while sends join their transaction → they go to its children, and commit`, async (t) => {
    const site = await twoBrokers(t);
    const { client, admin, moveTo, read } = site;
    await admin.put(scalable);
    await moveTo(site[owner]);
    const producer = client.producer('ledger');
    await client.transaction((tx) => tx.send(producer, 'before', { key: 'ann' }));
    const segment = site[owner].broker.topics.loaded().find(({ name }) => name.full.includes('ledger'));
    const { transactions } = segment;
    const { admit } = transactions;
    let split: Promise<unknown> | undefined;
    transactions.admit = async (use) => {
      split ??= Promise.resolve(admin.post(`${scalable}/split/0`));
      await Promise.all([admit.call(transactions, use), split]);
    };
    await client.transaction((tx) => Promise.all(numbers(5).map((text) => tx.send(producer, text, { key: 'ann' }))));
    t.ok(segment.isSealed);
    t.same(textsOf(await read(6, 'ledger')), ['before', ...numbers(5)]);
  });
