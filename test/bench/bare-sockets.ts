// The limit that Node.js and the kernel set: answers each frame of a WebSocket producer at once, without reading it.
import { createServer } from 'node:http';

const receipt = '{"result":"ok","messageId":"CAAQADAA","errorCode":0,"schemaVersion":0}';
const receiptFrame = String.fromCharCode(0x81, receipt.length) + receipt;
/** Of a masked frame with a 16-bit length. The load sends frames of one size. */
const headBytes = 8;

createServer((_request, response) => response.end())
  .on('upgrade', (_request, socket) => {
    let frameBytes = 0;
    let pendingBytes = 0;
    socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n');
    socket.on('error', () => socket.destroy()).on('end', () => socket.end());
    socket.on('data', (bytes: Buffer) => {
      frameBytes ||= headBytes + bytes.readUInt16BE(2);
      pendingBytes += bytes.length;
      socket.write(receiptFrame.repeat(Math.floor(pendingBytes / frameBytes)), 'latin1');
      pendingBytes %= frameBytes;
    });
  })
  .listen(Number(process.argv[2]), '127.0.0.1');
