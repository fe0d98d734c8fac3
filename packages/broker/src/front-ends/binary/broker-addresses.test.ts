import t from 'tap';
import { BrokerAddresses } from './broker-addresses.ts';

t.test('broker addresses: a known address → one read; one that has changed owners → found again', async (t) => {
  const ports: Record<string, number> = { a: 1, b: 2, c: 3 };
  const reads: string[] = [];
  const addresses = new BrokerAddresses({
    brokerId: 'a',
    liveBrokers: async () => Object.keys(ports),
    brokers: {
      async binaryAddressesOf(id) {
        reads.push(id);
        return { own: { brokerServiceUrl: `pulsar://Host:${ports[id]}` }, listeners: {} };
      },
    },
  });
  t.equal(await addresses.brokerAt('host:3'), 'c');
  reads.length = 0;
  t.equal(await addresses.brokerAt('host:3'), 'c');
  t.same(reads, ['c']);
  Object.assign(ports, { b: 3, c: 4 });
  t.equal(await addresses.brokerAt('host:3'), 'b');
  t.equal(await addresses.brokerAt('HOST:1'), 'a', 'host names ignore case');
  t.equal(await addresses.brokerAt('host:2'), undefined);
});
