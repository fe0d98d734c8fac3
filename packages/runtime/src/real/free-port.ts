import { randomInt } from 'node:crypto';
import { createServer, type ListenOptions, type Server } from 'node:net';

/** Dynamic ports above Linux's ephemeral range, so the kernel gives none of them to another socket. */
const firstPort = 61_000;
const lastPort = 65_535;
const attemptsMax = 1_000;

const ownReservations = new Set<number>();

/** Resolves to undefined if the address is in use. */
function listen(options: ListenOptions): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) => (error.code === 'EADDRINUSE' ? resolve(undefined) : reject(error)));
    server.listen(options, () => resolve(server));
  });
}

/**
 * On Linux, an abstract socket keeps other Daybook processes from choosing the port until this process exits.
 * Resolves to false if another process has reserved it.
 */
export async function reservePort(port: number): Promise<boolean> {
  if (process.platform !== 'linux' || ownReservations.has(port)) return true;
  try {
    const reservation = await listen({ path: `\0daybook-port-${port}` });
    if (reservation === undefined) return false;
    reservation.unref();
    ownReservations.add(port);
    return true;
  } catch {
    // A sandbox may forbid abstract sockets. The port is then only probed.
    return true;
  }
}

async function claim(host: string, port: number): Promise<boolean> {
  if (ownReservations.has(port) || !(await reservePort(port))) return false;
  const probe = await listen({ host, port });
  if (probe !== undefined) await new Promise((resolve) => probe.close(resolve));
  return probe !== undefined;
}

/** Finds `count` consecutive free TCP ports for servers that bind them later, and returns the first. */
export async function freePort(host = '127.0.0.1', count = 1): Promise<number> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const port = randomInt(firstPort, lastPort + 2 - count);
    let claimed = 0;
    while (claimed < count && (await claim(host, port + claimed))) claimed++;
    if (claimed === count) return port;
  }
  throw new Error(`no port from ${firstPort} to ${lastPort} is free`);
}
