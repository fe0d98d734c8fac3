// Level: long

import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { decodePulsarFrame, encodePulsarFrame } from '@daybook/proto';
import t from 'tap';
import { until } from '../cluster/processes.ts';
import { startBarePulsar } from './servers.ts';

const linuxOnly = { skip: process.platform !== 'linux' && 'Linux only' };

async function connected(t, topology) {
  const server = await startBarePulsar(topology);
  t.teardown(server.stop);
  const socket = connect({ port: Number(new URL(server.serviceUrl).port), host: '127.0.0.1', noDelay: true });
  t.teardown(() => socket.destroy());
  const commands: unknown[] = [];
  let input = Buffer.alloc(0);
  socket.on('data', (bytes: Buffer) => {
    input = Buffer.concat([input, bytes]);
    for (; input.length >= 4 && input.length >= 4 + input.readUInt32BE(); input = input.subarray(4 + input.readUInt32BE()))
      commands.push(decodePulsarFrame(input).command);
  });
  await once(socket, 'connect');
  return { server, socket, commands };
}

t.test('a consumer gets batches of 128 while it has permits', linuxOnly, async (t) => {
  const { socket, commands } = await connected(t, 'standalone');
  for (const messagePermits of [200, 56, 1]) socket.write(encodePulsarFrame('FLOW', { consumerId: 1n, messagePermits }));
  socket.write(encodePulsarFrame('CLOSE_CONSUMER', { consumerId: 1n, requestId: 7n }));
  await until('the consumer is closed', 30_000, () => commands.at(-1)?.requestId === 7n);
  t.same(
    commands.slice(0, -1).map(({ messageId }) => Number(messageId.entryId)),
    [0, 1, 2],
  );
});

for (const [topology, copies] of [
  ['standalone', 1],
  ['cluster', 2],
] as const) {
  t.test(`${topology}: a SEND is confirmed once all its bytes are stored`, linuxOnly, async (t) => {
    const { server, socket, commands: receipts } = await connected(t, topology);
    const sends = [10, 3_000_000, 0, 70_000].map((size, index) => {
      const ids = { producerId: 300n, sequenceId: BigInt(index * 1000), highestSequenceId: BigInt(index * 1000 + 9) };
      return { ids, frame: encodePulsarFrame('SEND', { ...ids, numMessages: 10 }, Buffer.alloc(size, index + 1)) };
    });
    const stream = Buffer.concat(sends.map(({ frame }) => frame));
    const copiesOf = (bytes: Buffer): number =>
      readdirSync(server.folder).filter((name) => readFileSync(join(server.folder, name)).subarray(0, bytes.length).equals(bytes)).length;

    // The parts end inside the second command, and before the last byte.
    const cut = (sends[0]?.frame.length as number) + 10;
    socket.write(stream.subarray(0, cut));
    await until('the first receipt', 30_000, () => receipts.length === 1);
    socket.write(stream.subarray(cut, -1));
    await until('the bytes are stored', 30_000, () => receipts.length >= 3 && copiesOf(stream.subarray(0, -1)) >= copies);
    t.equal(receipts.length, 3);
    socket.write(stream.subarray(-1));
    await until('the last receipt', 30_000, () => receipts.length === 4);
    t.ok(copiesOf(stream) >= copies);
    t.match(
      receipts,
      sends.map(({ ids }) => ids),
    );
  });
}
