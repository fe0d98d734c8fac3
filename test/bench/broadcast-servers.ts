// The peers of the benchmarks with many WebSockets. They sync nothing.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '@daybook/runtime/testing';
import { isListening, type Service, startGroup } from './processes.ts';
import { goProgram } from './servers.ts';

const centrifugoVersion = '6.9.1';

function start(name: string, commandOf: (folder: string, port: number) => Promise<[string, string[]]>): Promise<Service> {
  return startGroup(name, async (cluster) => {
    const port = await freePort();
    const command = (await commandOf(cluster.folder, port)).flat();
    await cluster.add({ role: 'other', name, command, isReady: () => isListening(port) }).start();
    return { httpUrl: `http://127.0.0.1:${port}`, serviceUrl: '' };
  });
}

export function startCentrifugo(settings: object): Promise<Service> {
  return start('Centrifugo', async (folder, port) => {
    const file = join(folder, 'config.json');
    const config = {
      http_server: { address: '127.0.0.1', port },
      ...settings,
      usage_stats: { disabled: true },
      log: { level: 'error' },
    };
    writeFileSync(file, JSON.stringify(config));
    return [process.env.CENTRIFUGO ?? goProgram('centrifugo', 'github.com/centrifugal/centrifugo/v6', centrifugoVersion), ['-c', file]];
  });
}

/** A socket's path lists its channels. A message is the name of a channel, a space and the text. */
export function startBareChannels(): Promise<Service> {
  return startBare(`const server = new (require(process.argv[1]).Server)({ host: '127.0.0.1', port: Number(process.argv[2]), backlog: 65535 });
    const channels = new Map();
    server.on('connection', (socket, { url }) => {
      const names = url.slice(1).split(',');
      for (const name of names) channels.set(name, (channels.get(name) ?? new Set()).add(socket));
      socket.on('error', () => {}).on('close', () => names.forEach((name) => channels.get(name).delete(socket)));
      socket.on('message', (data) => {
        const cut = data.indexOf(32), text = data.subarray(cut + 1);
        for (const to of channels.get(data.toString('latin1', 0, cut)) ?? []) to.send(text, { binary: false });
      });
    });`);
}

function startBare(program: string): Promise<Service> {
  const library = fileURLToPath(new URL('.', import.meta.resolve('ws')));
  return start('Bare ws', async (_, port) => [process.execPath, ['-e', program, library, String(port)]]);
}
