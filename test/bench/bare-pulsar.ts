// The limit that Pulsar's client, Node.js, the kernel and the disk set: confirms each SEND once its bytes are synced, and reads no payload.
// Consumers get one generated batch again and again, from memory, and their acknowledgements are not decoded.
//   PORT standalone FOLDER    syncs to one file
//   PORT cluster FOLDER       starts three replica processes, and waits for two of them
import { mkdirSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { decodePulsarFrame, encodePulsarFrame, encodeSharedPlainBatch, type PulsarFrame } from '@daybook/proto';
import { Intake, replicatedLog, startReplicas, syncedLog } from './bare-log.ts';

/** The frame's size and the command's size. */
const headBytes = 8;
const sendType = 6;
const receiptType = 7;
const ackType = 10;
/** The command's type, and the tag and length of its body. Each is one byte in a SEND and in its receipt. */
const bodyAt = headBytes + 4;
const tags = { producerId: 0x08, sequenceId: 0x10, highestSent: 0x30, highestReceived: 0x20 };
/** Field 3 of a receipt: ledger 0, entry 0. */
const messageId = [0x1a, 4, 0x08, 0, 0x10, 0];
const empty: Buffer = Buffer.alloc(0);

const [port, topology, folder] = process.argv.slice(2);
if (!(Number(port) > 0) || (topology !== 'standalone' && topology !== 'cluster') || folder === undefined) {
  console.error('usage: bare-pulsar.js PORT standalone|cluster FOLDER');
  process.exit(2);
}

const intake = new Intake();
const waiting: { socket: Socket; receipts: Buffer; endBytes: number }[] = [];
/** A receipt is smaller than its SEND, and a read is at most 1 MiB. */
const scratch = Buffer.allocUnsafeSlow(2 * 1024 * 1024);

/** Writes the receipt of the SEND in `bytes` to `scratch`, and returns its end. All fields of a producer's SEND are varints. */
function writeReceipt(bytes: Buffer, start: number, end: number, receiptAt: number): number {
  let to = receiptAt + bodyAt;
  for (let at = start + bodyAt; at < end;) {
    const tag = bytes[at++] as number;
    const from = at;
    while ((bytes[at++] as number) >= 0x80);
    if (tag !== tags.producerId && tag !== tags.sequenceId && tag !== tags.highestSent) continue;
    scratch[to++] = tag === tags.highestSent ? tags.highestReceived : tag;
    for (let i = from; i < at; i++) scratch[to++] = bytes[i] as number;
  }
  for (const byte of messageId) scratch[to++] = byte;
  scratch.writeUInt32BE(to - receiptAt - 4, receiptAt);
  scratch.writeUInt32BE(to - receiptAt - headBytes, receiptAt + 4);
  scratch.writeUInt32BE((0x08 << 24) | (receiptType << 16) | ((receiptType * 8 + 2) << 8) | (to - receiptAt - bodyAt), receiptAt + headBytes);
  return to;
}

/** As many 1 KiB messages as the Java client puts into a full batch. */
const sizes: number[] = Array(128).fill(1024);
const batch = encodeSharedPlainBatch('bare', { firstSequenceId: 0, publishTimeMs: Date.now(), sizes, payloads: Buffer.alloc(sizes.length * 1024) });

/** Returns the handler of a connection's commands, other than SEND and ACK. */
function commandHandler(socket: Socket): (frame: PulsarFrame) => void {
  const permitsOf = new Map<bigint, number>();
  let entryId = 0;
  return (frame) => {
    if (frame.type !== 'FLOW') {
      socket.write(responseTo(frame));
      return;
    }
    const { consumerId, messagePermits } = frame.command;
    let permits = (permitsOf.get(consumerId) ?? 0) + messagePermits;
    socket.cork();
    for (; permits > 0; permits -= sizes.length) {
      const head = encodePulsarFrame('MESSAGE', { consumerId, messageId: { ledgerId: 0, entryId: entryId++ } });
      head.writeUInt32BE(head.length - 4 + batch.length);
      socket.write(head);
      socket.write(batch);
    }
    socket.uncork();
    permitsOf.set(consumerId, permits);
  };
}

function responseTo({ type, command }: PulsarFrame): Buffer {
  switch (type) {
    case 'CONNECT':
      return encodePulsarFrame('CONNECTED', { serverVersion: 'bare', protocolVersion: 21 });
    case 'PING':
      return encodePulsarFrame('PONG', {});
    case 'PARTITIONED_METADATA':
      return encodePulsarFrame('PARTITIONED_METADATA_RESPONSE', { requestId: command.requestId, response: 'Success', partitions: 0 });
    case 'LOOKUP':
      return encodePulsarFrame('LOOKUP_RESPONSE', {
        requestId: command.requestId,
        response: 'Connect',
        brokerServiceUrl: `pulsar://127.0.0.1:${port}`,
      });
    case 'PRODUCER':
      return encodePulsarFrame('PRODUCER_SUCCESS', {
        requestId: command.requestId,
        producerName: `bare-${command.producerId}`,
        schemaVersion: empty,
      });
    case 'SUBSCRIBE':
    case 'CLOSE_CONSUMER':
    case 'CLOSE_PRODUCER':
      return encodePulsarFrame('SUCCESS', { requestId: command.requestId });
    default:
      if (!('requestId' in command) || typeof command.requestId !== 'bigint') return empty;
      return encodePulsarFrame('ERROR', { requestId: command.requestId, error: 'NotAllowedError', message: `the bare server has no ${type}` });
  }
}

function serve(accepted: Socket): void {
  /** The start of a frame whose command is incomplete. */
  let partial = empty;
  /** The rest of the last frame, and its receipt, which is due only after that rest. */
  let skipBytes = 0;
  let held = empty;
  const socket = intake.adopt(accepted, (received) => {
    append(received);
    if (skipBytes > received.length) {
      skipBytes -= received.length;
      return;
    }
    const bytes = partial.length === 0 ? received : Buffer.concat([partial, received]);
    let receiptsEnd = held.copy(scratch);
    let at = skipBytes;
    held = empty;
    while (at + headBytes <= bytes.length) {
      const frameEnd = at + 4 + bytes.readUInt32BE(at);
      const commandEnd = at + headBytes + bytes.readUInt32BE(at + 4);
      if (commandEnd > bytes.length) break;
      if (bytes[at + headBytes + 1] === sendType) {
        const end = writeReceipt(bytes, at, commandEnd, receiptsEnd);
        if (frameEnd <= bytes.length) receiptsEnd = end;
        else held = Buffer.from(scratch.subarray(receiptsEnd, end));
      } else if (bytes[at + headBytes + 1] !== ackType) handle(decodePulsarFrame(bytes.subarray(at, commandEnd)));
      at = frameEnd;
    }
    skipBytes = Math.max(0, at - bytes.length);
    partial = at < bytes.length ? Buffer.from(bytes.subarray(at)) : empty;
    if (receiptsEnd > 0) waiting.push({ socket, receipts: Buffer.from(scratch.subarray(0, receiptsEnd)), endBytes: intake.receivedBytes });
  });
  const handle = commandHandler(socket);
}

function confirm(durableBytes: number, releasedBytes: number): void {
  intake.releasedBytes = releasedBytes;
  const due = waiting.splice(0, waiting.findLastIndex(({ endBytes }) => endBytes <= durableBytes) + 1);
  for (const { socket, receipts } of due) {
    socket.cork();
    socket.write(receipts);
  }
  for (const { socket } of due) socket.uncork();
}

mkdirSync(folder, { recursive: true });
// Exiting ends the replicas.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit());
const replicas = topology === 'cluster' ? await startReplicas(folder) : undefined;
const append = replicas === undefined ? syncedLog(join(folder, 'log'), confirm) : replicatedLog(replicas.ports, confirm);
const pids = [process.pid, ...(replicas?.programs ?? []).map(({ pid }) => pid)];
createServer({ noDelay: true, pauseOnConnect: true }, serve).listen(Number(port), '127.0.0.1', () => console.log(`listening, pids ${pids}`));
