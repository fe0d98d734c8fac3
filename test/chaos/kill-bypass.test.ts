// Level: integration, alone

import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { Cluster } from '../cluster/cluster.ts';
import { until } from '../cluster/processes.ts';
import { contentOf } from './contents.ts';
import { KilledBookie } from './killed-bookie.ts';
import { openView, type View } from './lose-bookie.ts';

const rounds = Number(process.env.DAYBOOK_KILL_ROUNDS ?? 2);
const mib = 1 << 20;
const waitMs = 60_000;
const password = Buffer.from('chaos');

/** Keeps 1 MiB in flight until the writer fails. */
function saturate(writer) {
  const fill = () => {
    while (!writer.isFull && writer.pendingBytes < mib) writer.push(contentOf(writer.ledgerId, writer.lastAddPushed + 1));
  };
  writer.listen({ confirmed: fill, failed: () => undefined });
  fill();
}

async function intactCount(reader) {
  let count = 0;
  while (count <= reader.lastAddConfirmed) {
    for (const { payload } of await reader.readBatch(count, reader.lastAddConfirmed, mib)) {
      if (!payload.equals(contentOf(reader.ledgerId, count))) return count;
      count++;
    }
  }
  return count;
}

t.test(
  'bookie: fenced and killed while appends bypass the journal → recovery keeps every acknowledged entry',
  { skip: withoutZooKeeper, timeout: (1 + rounds) * waitMs },
  async (t) => {
    const cluster = new Cluster();
    let view: View | undefined;
    t.teardown(async () => {
      await view?.close();
      await cluster.end();
    });
    await cluster.startZooKeeper();
    const { metadata } = cluster;
    const bookie = new KilledBookie(cluster, 'bypass');
    const untilMoreIsBypassed = async () => {
      const goal = (await bookie.bypassedBytes()) + 8 * mib;
      await until('appends bypass the journal', waitMs, async () => (await bookie.bypassedBytes()) >= goal);
    };
    await bookie.start();
    view = await openView(metadata);
    for (let round = 0; round < rounds; round++) {
      const create = () => view.client.create({ ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1, password });
      const writers = await Promise.all(Array.from({ length: 6 }, create));
      writers.forEach(saturate);
      // Each fence moves the pending batches of all ledgers to the journal.
      for (const { ledgerId } of writers.slice(2)) {
        await untilMoreIsBypassed();
        await view.client.openWithRecovery(ledgerId, { password });
      }
      await untilMoreIsBypassed();
      await bookie.kill();
      await view.close();
      await bookie.start();
      view = await openView(metadata);
      for (const { ledgerId, lastAddConfirmed } of writers) {
        const reader = await view.client.openWithRecovery(ledgerId, { password });
        t.ok(reader.lastAddConfirmed >= lastAddConfirmed, `ledger ${ledgerId} ends at ${reader.lastAddConfirmed}, not before ${lastAddConfirmed}`);
        t.equal(await intactCount(reader), reader.lastAddConfirmed + 1);
        await view.client.delete(ledgerId);
      }
    }
  },
);
