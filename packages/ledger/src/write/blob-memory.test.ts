import { decodeAppendBatch } from '@daybook/proto';
import t from 'tap';
import { ledgerOptions, password, readTexts, SimWorld, Told } from '../testing/sim-world.ts';
import { allocateBlob, releaseBlob } from './blob-memory.ts';

/** Records what the bookies are sent. They store copies, and `isChanged` tells whether the writer has reused the original. */
function observe(world, copiesBatches) {
  const sends = [];
  for (const bookie of world.cluster.bookies.values()) {
    const connect = bookie.connect.bind(bookie);
    bookie.connect = () => {
      const connection = connect();
      const append = connection.service.append.bind(connection.service);
      const observed = (batch, done) => {
        const copy = decodeAppendBatch(Buffer.from(batch.bytes));
        const isShared = batch.bytes.buffer.byteLength > batch.bytes.length;
        const send = { isShared, isChanged: () => !batch.bytes.equals(copy.bytes), code: undefined, wasChangedInFlight: false };
        sends.push(send);
        append(copy, (code) => {
          Object.assign(send, { code, wasChangedInFlight: send.isChanged() });
          done(code);
        });
      };
      Object.assign(connection.service, { copiesBatches, append: observed });
      return connection;
    };
  }
  return sends;
}

for (const [copiesBatches, ensembleSize] of [
  [true, 3],
  [true, 4],
  [false, 3],
]) {
  t.test(`copiesBatches ${copiesBatches}, ensemble of ${ensembleSize}: memory is reused only when no bookie can still read it`, async (t) => {
    const world = new SimWorld({ bookiesCount: 6 });
    const sends = observe(world, copiesBatches);
    const { client } = world.cluster.connect();
    const writer = await world.run(client.create(ledgerOptions(ensembleSize, 3, 2)));
    const told = new Told(writer);
    const [slow, killed] = writer.metadata.segments[0].ensemble;
    world.cluster.bookie(slow).delayMs = 7;
    world.cluster.bookie(killed).delayMs = 3;
    const texts = Array.from({ length: 60 }, (_, index) => `${index},`.repeat(20_000).slice(0, 40_000));
    for (const [index, text] of texts.entries()) {
      writer.push(Buffer.from(text));
      if (index === 30) world.cluster.kill(killed);
      await world.runFor(1);
    }
    await world.runFor(10_000);
    t.equal(told.confirmed, 59);
    const failed = sends.filter(({ code }) => code !== 'OK');
    t.ok(failed.length > 0 && !failed.some((send) => send.isChanged()), 'a failed send may still wait in a socket');
    t.notOk(sends.some((send) => send.wasChangedInFlight));
    t.equal(
      sends.some((send) => send.isChanged()),
      copiesBatches,
    );
    await world.run(writer.close());
    const read = await world.run(readTexts(await world.run(client.openWithRecovery(writer.ledgerId, { password }))));
    t.ok(read.join() === texts.join(), 'every entry reads back');
  });
}

t.test('small blobs never overlap, even after others of their slab are released', async (t) => {
  const sizes = Array.from({ length: 200 }, (_, index) => 1 + ((index * 997) % 17_000));
  const blobs = sizes.map((size, index) => {
    releaseBlob(allocateBlob(size).fill(255));
    return allocateBlob(size).fill(index);
  });
  t.ok(blobs.every((blob, index) => blob.equals(Buffer.alloc(sizes[index], index))));
});

for (const ackQuorumSize of [2, 3]) {
  t.test(`ack quorum ${ackQuorumSize}: a writer that waits for a slow bookie stops sharing slabs until it has caught up`, async (t) => {
    const world = new SimWorld({ bookiesCount: 3 });
    const sends = observe(world, true);
    const { client } = world.cluster.connect();
    const writer = await world.run(client.create(ledgerOptions(3, 3, ackQuorumSize)));
    world.cluster.bookie(writer.metadata.segments[0].ensemble[0]).delayMs = 1500;
    const isShared = [];
    for (const pauseMs of [1200, 10_000, 5000]) {
      writer.push(Buffer.from(`${pauseMs}`));
      await world.runFor(pauseMs);
      isShared.push(sends.at(-1).isShared);
    }
    t.same(isShared, [true, false, true]);
    await world.run(writer.close());
    t.same(await world.run(readTexts(await world.run(client.openWithRecovery(writer.ledgerId, { password })))), ['1200', '10000', '5000']);
  });
}
