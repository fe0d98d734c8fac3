// A worker that plays all members of one topic's presence. It posts the figures by their rows' titles.
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import { Client } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import { Centrifuge } from 'centrifuge';
import { WebSocket } from 'ws';
import { pause, until } from '../../chaos/processes.ts';
import { usageOf } from '../processes.ts';
import { signedToken } from '../tokens.ts';

export interface CrowdPlan {
  readonly product: 'daybook' | 'centrifugo';
  /** Whether members are told of each other. */
  readonly watches: boolean;
  readonly url: string;
  readonly pids: readonly number[];
  readonly membersCount: number;
}

/** Resolves with a function that says whether the member knows of the last one. */
type Join = (user: string) => Promise<() => boolean>;

const { product, watches, url, pids, membersCount } = workerData as CrowdPlan;
const server = usageOf(() => pids);
const timeoutMs = 600_000;
const state = { status: 'online', page: '/tickets/1234' };
const lastUser = 'last';

const joins: Record<CrowdPlan['product'], Join> = {
  async daybook(sub) {
    const token = signedToken({ sub, daybook: { permissions: [{ topic: 'room', actions: ['consume'] }] } });
    const presence = await new Client({ url, token, timeoutMs }).presence('room', { state });
    return () => presence.count === membersCount + 1 && presence.members.has(lastUser);
  },
  async centrifugo(sub) {
    const options = { token: signedToken({ sub, info: state }), websocket: WebSocket, timeout: timeoutMs };
    const client = new Centrifuge(`${url.replace('http', 'ws')}/connection/websocket`, options);
    let knowsLast = !watches;
    const subscription = client.newSubscription('room').on('join', ({ info }) => {
      knowsLast ||= info.user === lastUser;
    });
    client.on('error', () => {}).connect();
    subscription.subscribe();
    await subscription.presenceStats();
    return () => knowsLast;
  },
};

const sockets: Socket[] = [];
subscribe('net.client.socket', (event) => sockets.push((event as { socket: Socket }).socket));

await pause(1000);
const beforeMs = server.cpuMs();
const startMs = performance.now();
const members: Awaited<ReturnType<Join>>[] = [];
await forEachOf(Array(membersCount).keys(), 50, async (index) => {
  // In a scattered order of names.
  members.push(await joins[product](`user-${(index * 7919) % 1_000_003}`));
});
await joins[product](lastUser);
await until('all know of the last member', timeoutMs, () => members.every((knowsLast) => knowsLast()));
parentPort?.postMessage({
  'µs per member': ((server.cpuMs() - beforeMs) * 1000) / membersCount,
  seconds: (performance.now() - startMs) / 1000,
  'KiB sent to each': sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0) / 1024 / membersCount,
});
