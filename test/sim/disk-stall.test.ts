import { defaultLedgerClientOptions } from '@daybook/ledger';
import t from 'tap';
import { repairBookieLimits } from './bookie-node.ts';
import { World } from './world.ts';

for (const stallMs of [3_000, 12_000, 27_000]) {
  t.test(`all disks stall for ${stallMs} ms → an entry is sent at most twice, and confirmed as soon as they work again`, async (t) => {
    const world = new World({ seed: stallMs });
    world.history.dropCheckers();
    world.clientOptions = defaultLedgerClientOptions;
    world.bookieLimits = repairBookieLimits;
    for (const name of ['b1', 'b2', 'b3']) world.addBookie(name);
    await world.boot();
    let copiesCount = 0;
    let lateMs = Number.NaN;
    const client = world.addClient('writer', async ({ client: ledgers, clock }) => {
      const quorum = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 };
      const writer = await ledgers.create({ ...quorum, password: new Uint8Array() });
      await writer.append(Buffer.from('before'));
      await clock.sleep(100);
      const service = world.network.listenerAt('b1:3181')!.service;
      const append = service.append.bind(service);
      service.append = (batch, done) => {
        copiesCount++;
        append(batch, done);
      };
      for (const { disk } of world.bookies) disk.stallFor(stallMs);
      const endMs = clock.monoMs() + stallMs;
      await writer.append(Buffer.from('during'));
      lateMs = clock.monoMs() - endMs;
    });
    client.start();
    t.ok(await world.runUntil(() => client.state === 'done', 60_000), world.history.violation?.text);
    t.ok(copiesCount >= 1 && copiesCount <= 2, `${copiesCount} copies`);
    t.ok(lateMs >= 0 && lateMs < 250, `${lateMs} simulated ms late`);
  });
}
