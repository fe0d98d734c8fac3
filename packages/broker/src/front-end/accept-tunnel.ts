import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';
import type { BrokerApi } from '../contract/broker.js';
import type { ConnectionLimits } from './connection-limits.js';
import { clientOf, forwardedHeader, isFromBroker } from './forward.js';
import { hangUpRefusing } from './hang-up.js';

/** The receiving end of `Forwarder.tunnel`. If the other side is a broker, `accepted` gets the address of its client. */
export async function acceptTunnel(
  { broker, clock, connections }: { broker: BrokerApi; clock: Clock; connections: ConnectionLimits },
  request: IncomingMessage,
  socket: Socket,
  accepted: (address: string) => void,
): Promise<void> {
  socket.on('error', () => socket.destroy());
  if (!(await isFromBroker(request, broker.gate))) return hangUpRefusing(socket, clock, 403, 'Only brokers may relay connections');
  // Tells the limits that this is a broker.
  await connections.refusalOf(request);
  const { address } = await clientOf(request, broker.gate, undefined);
  if (socket.destroyed) return;
  const life = broker.whenGone(String(request.headers[forwardedHeader]), () => socket.destroy());
  socket.once('close', () => life.stop());
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  accepted(address);
}
