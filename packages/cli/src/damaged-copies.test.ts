import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { openZooKeeperStore } from '@daybook/metadata/zookeeper';
import type { BookieId, EntryId } from '@daybook/proto';
import { Lifecycle, silentLogger } from '@daybook/runtime';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { connectLedgers } from './members/connect-ledgers.ts';
import { Daybook, temporaryFolder } from './testing/run-daybook.ts';

const options = { skip: withoutZooKeeper, timeout: 60_000 };

t.test('bookie: a bit of an entry flips on its disk → found when it is read, and copied again from the other bookie', options, async (t) => {
  const zookeeper = await ZooKeeperServer.start();
  t.teardown(() => zookeeper.stop());
  const metadata = `zk://${zookeeper.address}/daybook`;
  const folders = { b1: temporaryFolder(t), b2: temporaryFolder(t) };
  const start = async (name: keyof typeof folders) => {
    const words = ['bookie', '--metadata', metadata, '--data', folders[name], '--port', '0', '--http-port', '0', '--bookie-id', name];
    const bookie = new Daybook([...words, '--set', 'autoRecoveryDaemonEnabled=true']);
    await bookie.printed(/is ready/);
    return bookie;
  };
  const bookies = { b1: await start('b1'), b2: await start('b2') };

  const lifecycle = new Lifecycle();
  t.teardown(() => lifecycle.close());
  const parts = { clock: new RealClock(), random: new RealRandom(), logger: silentLogger };
  const store = await openZooKeeperStore({ url: metadata, clock: parts.clock });
  lifecycle.onClose('metadata', () => store.close());
  const { ledgers, bookies: pool, registry } = await connectLedgers(lifecycle, { parts, store });
  const writer = await ledgers.create({ ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2, password: new Uint8Array(0) });
  const text = 'a message that is easy to find';
  await writer.append(Buffer.from(text));
  await writer.close();
  await bookies.b1.end();
  t.ok(flipBit(folders.b1, text), 'the entry is in an entry log');
  bookies.b1 = await start('b1');

  const codes: string[] = [];
  while (codes.at(-1) !== 'OK') {
    const isUp = registry.list().some(({ bookieId }) => bookieId === 'b1');
    const reply = await (isUp ? pool.get('b1' as BookieId) : undefined)?.service.read({
      ledgerId: writer.ledgerId,
      entryIds: [0 as EntryId],
      bytesMax: 1000,
    });
    if (reply !== undefined && reply.code !== 'UNAVAILABLE' && reply.code !== codes.at(-1)) codes.push(reply.code);
    if (reply?.code === 'OK') t.ok(reply.entries[0]?.includes(text));
    await parts.clock.sleep(50);
  }
  t.same(codes, ['IO_ERROR', 'OK']);
  await Promise.all([bookies.b1.end(), bookies.b2.end()]);
});

/** In every file that has the text. */
function flipBit(folder: string, text: string): boolean {
  let isFound = false;
  for (const file of readdirSync(join(folder, 'ledgers'), { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.log'))) {
    const path = join(folder, 'ledgers', file);
    const bytes = readFileSync(path);
    const at = bytes.indexOf(text);
    if (at < 0) continue;
    bytes[at] = (bytes[at] as number) ^ 1;
    writeFileSync(path, bytes);
    isFound = true;
  }
  return isFound;
}
