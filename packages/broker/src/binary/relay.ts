import type { Socket } from 'node:net';
import type { Command } from '@daybook/proto';
import { encodePulsarFrame } from '@daybook/proto';
import type { BrokerApi } from '../contract/broker.js';
import type { Identity } from '../contract/gate.js';
import type { Caller } from '../contract/topic.js';
import type { BinaryParts } from './peer.js';
import { Rejection } from './server-errors.js';

/** Brokers relay over each other's HTTP ports, which already have TLS and failure detection. */
export const relayPath = '/ws/internal/binary';

/**
 * Connects onward if the client, coming through a load balancer, asks for another broker. Only registered brokers are
 * ever connected to. Undefined when this broker serves the connection itself.
 */
export async function openRelay(
  { broker, forwarder }: BinaryParts,
  connect: Command<'CONNECT'>,
  identity: Identity,
  caller: Caller,
): Promise<Socket | undefined> {
  const brokerId = connect.proxyToBrokerUrl ? await brokerAt(broker, connect.proxyToBrokerUrl) : broker.brokerId;
  if (brokerId === broker.brokerId) return undefined;
  const token = identity.isByCertificate ? await broker.gate.brokerToken(identity) : undefined;
  const onward = await forwarder.tunnel(relayPath, brokerId, caller);
  onward.write(encodePulsarFrame('CONNECT', { ...connect, ...(token !== undefined && { authMethodName: 'token', authData: Buffer.from(token) }) }));
  return onward;
}

async function brokerAt(broker: BrokerApi, hostAndPort: string): Promise<string> {
  const isAt = async (brokerId: string): Promise<boolean> =>
    Object.values((await broker.binaryAddressesOf(brokerId))?.own ?? {}).some((url) => url?.endsWith(`//${hostAndPort}`));
  if (await isAt(broker.brokerId)) return broker.brokerId;
  for (const brokerId of await broker.liveBrokers()) if (await isAt(brokerId)) return brokerId;
  throw new Rejection('ServiceNotReady', `No broker of this cluster has the address ${hostAndPort.slice(0, 100)}`);
}

/** Copies bytes both ways until either side closes. */
export function relay(client: Socket, unread: Buffer, onward: Socket): void {
  onward.write(unread);
  client.once('close', () => onward.destroySoon());
  onward.once('close', () => client.destroy());
  client.pipe(onward).pipe(client);
}
