import { once } from 'node:events';
import { createServer } from 'node:net';
import { freePort } from '@daybook/runtime/internal';
import { z } from 'zod';
import { cliErrors } from './errors.ts';

/** Returns the given port, or a free one for 0. A port in use is refused here, before anything is opened. */
export async function chosenPort(host: string, port: number): Promise<number> {
  try {
    if (port === 0) return await freePort(host);
    const server = createServer().listen(port, host);
    await once(server, 'listening');
    await once(server.close(), 'close');
    return port;
  } catch (error) {
    throw cliErrors.CANNOT_LISTEN(`${host}:${port}`, listenProblem(error as NodeJS.ErrnoException), { cause: error });
  }
}

function listenProblem(error: NodeJS.ErrnoException): string {
  switch (error.code) {
    case 'EADDRINUSE':
      return 'the port is in use';
    case 'EACCES':
      return 'permission denied';
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return 'this machine has no such address';
    default:
      return error.message;
  }
}

const allAddresses: readonly string[] = ['0.0.0.0', '::', ''];

/** `host:port` as somebody on this machine can use it: a host that means "all addresses" becomes the loopback one. */
export function reachable(host: string, port: number): string {
  const name = allAddresses.includes(host) ? '127.0.0.1' : host;
  return `${name.includes(':') ? `[${name}]` : name}:${port}`;
}

/**
 * `host:port` by which the rest of the cluster reaches this process. On all addresses no default is right: with the loopback one, two machines would take each
 * other for themselves. Throws `CLI_NO_ADVERTISED_ADDRESS`.
 */
export function advertised({ host, advertisedAddress }: { host: string; advertisedAddress?: string | undefined }, port: number): string {
  if (advertisedAddress !== undefined) return advertisedAddress;
  if (allAddresses.includes(host)) throw cliErrors.NO_ADVERTISED_ADDRESS(host);
  return reachable(host, port);
}

/** Whatever else is written there, such as `$(POD_IP):8080` where nobody filled that in, several processes could have in common: each would replace the one before. */
export const advertisedAddress = z
  .string()
  .refine((text) => /^(\[[\da-fA-F:.]+\]|[\w.-]+):\d{1,5}$/.test(text), 'expected HOST:PORT ([ADDRESS]:PORT for IPv6)')
  .optional();

/** Another port of the same host. */
export function withPort(address: string, port: number): string {
  return `${address.slice(0, address.lastIndexOf(':'))}:${port}`;
}
