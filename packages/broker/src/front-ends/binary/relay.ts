import type { Socket } from 'node:net';
import type { Command } from '@daybook/proto';
import { encodePulsarFrame } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { hangUp } from '../../common/sockets/hang-up.ts';
import type { BinaryParts } from './peer.ts';
import { Rejection } from './server-errors.ts';

/** How long the other broker may take to read what a departed client has sent. */
const lastCommandsMs = 10_000;

/**
 * Connects onward if the client, coming through a load balancer, asks for another broker. Only registered brokers are
 * ever connected to. Undefined when this broker serves the connection itself.
 */
export async function openRelay(
  { broker, relayPaths, addresses }: BinaryParts,
  connect: Command<'CONNECT'>,
  identity: Identity,
  caller: Caller,
): Promise<Socket | undefined> {
  if (!connect.proxyToBrokerUrl) return undefined;
  const brokerId = await addresses.brokerAt(connect.proxyToBrokerUrl);
  if (brokerId === undefined)
    throw new Rejection('ServiceNotReady', `No broker of this cluster has the address ${connect.proxyToBrokerUrl.slice(0, 100)}`);
  if (brokerId === broker.brokerId) return undefined;
  const token = identity.isByCertificate ? await broker.gate.brokerToken(identity) : undefined;
  const onward = await relayPaths.open(brokerId, caller);
  onward.write(encodePulsarFrame('CONNECT', { ...connect, ...(token !== undefined && { authMethodName: 'token', authData: Buffer.from(token) }) }));
  return onward;
}

export interface Relay {
  /** Half-closes the connection to the other broker, which responds to the sends in flight and then closes. */
  shutDown(deadline: Promise<void>): Promise<void>;
}

/** Copies bytes both ways until either side closes. */
export function relay(client: Socket, unread: Buffer, onward: Socket, clock: Clock): Relay {
  onward.write(unread);
  client.pipe(onward, { end: false }).pipe(client, { end: false });
  // Destroying a socket with unread input resets the connection, and its peer loses the last commands or responses.
  client.once('close', () => hangUp(onward, clock, '', lastCommandsMs));
  const closed = new Promise((resolve) => onward.once('close', resolve)).then(() => hangUp(client, clock, ''));
  return {
    async shutDown(deadline) {
      client.unpipe(onward).resume();
      onward.end();
      await Promise.race([closed, deadline]);
      onward.destroy();
    },
  };
}
