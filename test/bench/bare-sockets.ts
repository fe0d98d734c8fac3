// The limit that Node.js, the kernel and the disk set: answers each frame of a WebSocket producer without parsing it.
//   PORT                    at once
//   PORT synced FILE        after syncing it
//   PORT quorum PORT...     after a majority of replicas has synced it
//   PORT replica FILE       one of those replicas
import { createServer } from 'node:http';
import type { Duplex } from 'node:stream';
import { type Append, replicaServer, replicatedLog, syncedLog } from './bare-log.ts';

const receipt = '{"result":"ok","messageId":"CAAQADAA","errorCode":0,"schemaVersion":0}';
const receiptFrame = String.fromCharCode(0x81, receipt.length) + receipt;
/** Of a masked frame with a 16-bit length. The load sends frames of one size. */
const headBytes = 8;

const [port, mode, ...targets] = process.argv.slice(2);
const waiting: { socket: Duplex; receipts: string; endBytes: number }[] = [];
let receivedBytes = 0;
let append: Append | undefined;

function confirm(durableBytes: number): void {
  const count = waiting.findLastIndex(({ endBytes }) => endBytes <= durableBytes) + 1;
  for (const { socket, receipts } of waiting.splice(0, count)) socket.write(receipts, 'latin1');
}

function serve(_request: unknown, socket: Duplex): void {
  let frameBytes = 0;
  let pendingBytes = 0;
  socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n');
  socket.on('error', () => socket.destroy()).on('end', () => socket.end());
  socket.on('data', (bytes: Buffer) => {
    frameBytes ||= headBytes + bytes.readUInt16BE(2);
    pendingBytes += bytes.length;
    const receipts = receiptFrame.repeat(Math.floor(pendingBytes / frameBytes));
    pendingBytes %= frameBytes;
    if (append === undefined) {
      socket.write(receipts, 'latin1');
      return;
    }
    receivedBytes += bytes.length;
    waiting.push({ socket, receipts, endBytes: receivedBytes });
    append(bytes);
  });
}

if (mode === 'synced') append = syncedLog(targets[0] as string, confirm);
if (mode === 'quorum') append = replicatedLog(targets.map(Number), confirm);
const server = mode === 'replica' ? replicaServer(targets[0] as string) : createServer((_request, response) => response.end()).on('upgrade', serve);
server.listen(Number(port), '127.0.0.1', () => console.log('listening'));
