import t from 'tap';
import { simulatedLoads } from './scale-out.ts';

t.test('four times the bookies at the same load per bookie → the same data per member, and the same load on ZooKeeper per bookie', async (t) => {
  const small = await simulatedLoads(9);
  const large = await simulatedLoads(36);
  for (const kind of ['Bookie, data', 'Bookie, metadata', 'Broker, data', 'Broker, metadata', 'ZooKeeper, writes'] as const) {
    const ratio = large[kind].requests / small[kind].requests;
    t.ok(ratio > 0.85 && ratio < 1.15, `${kind}: ${small[kind].requests} and ${large[kind].requests} requests`);
  }
});
