import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { hangUpRefusing } from '../../common/sockets/hang-up.ts';
import type { ConnectionLimits } from './connection-limits.ts';
import { Refused } from './error-mapping.ts';
import { clientOf } from './forward.ts';

/** The receiving end of `Forwarder.tunnel`. If the other side is a broker, `accepted` gets its client. */
export async function acceptTunnel(
  { broker, clock, connections }: { broker: BrokerApi; clock: Clock; connections: ConnectionLimits },
  request: IncomingMessage,
  socket: Socket,
  accepted: (client: Caller) => void,
): Promise<void> {
  socket.on('error', () => socket.destroy());
  const caller = await clientOf(request, broker.gate, 'binary');
  if (caller.through === undefined) {
    const refusal = new Refused(403, 'Only brokers may relay connections');
    broker.gate.audit.refused({ caller, action: 'relay', target: { path: request.url } }, refusal);
    return hangUpRefusing(socket, clock, refusal.status, refusal.message);
  }
  // Tells the limits that this is a broker.
  await connections.refusalOf(request);
  if (!socket.readable) {
    socket.destroy();
    return;
  }
  const life = broker.brokers.whenGone(caller.through, () => socket.destroy());
  socket.once('close', () => life.stop());
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  accepted(caller);
}
