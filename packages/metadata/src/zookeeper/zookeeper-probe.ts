import { connect } from 'node:net';

/** Whether the ZooKeeper server on this loopback port accepts sessions. It opens the port earlier than that. */
export function isZooKeeperServing(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port });
    let response = '';
    socket.setTimeout(1_000, () => socket.destroy());
    socket.on('connect', () => socket.write('srvr'));
    socket.on('data', (chunk) => {
      response += chunk.toString();
    });
    socket.on('error', () => undefined);
    socket.on('close', () => resolve(response.includes('Mode:')));
  });
}
