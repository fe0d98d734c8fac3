import { brokerConfigSchema } from '@daybook/broker';
import { ledgerOptions, SimWorld, topologyOf } from '@daybook/ledger/testing';
import t from 'tap';
import { placementOptions } from './broker-placement.ts';

t.test('the settings for racks → decide whether a ledger is created on bookies in two racks', async (t) => {
  const enforced = { bookkeeperClientEnforceMinNumRacksPerWriteQuorum: true };
  const three = { bookkeeperClientMinNumRacksPerWriteQuorum: 3 };
  for (const [settings, expected] of [
    [enforced, 'created'],
    [three, 'created'],
    [{ ...enforced, ...three }, 'LEDGER_NOT_ENOUGH_BOOKIES'],
  ] as const) {
    const world = new SimWorld({ bookiesCount: 3 });
    const options = placementOptions(brokerConfigSchema.parse(settings), undefined);
    const { client } = world.cluster.connect({ topology: topologyOf({ b1: '/a', b2: '/a', b3: '/b' }), options });
    const outcome = client.create(ledgerOptions(3, 3, 2)).then(
      () => 'created',
      ({ code }) => code,
    );
    t.equal(await world.run(outcome), expected, Object.keys(settings).join());
  }
});
