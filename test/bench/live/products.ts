// One application on each product's own JavaScript client. A user reads some shared channels and a private inbox.
import { once } from 'node:events';
import { Client } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import { Centrifuge } from 'centrifuge';
import { WebSocket } from 'ws';
import { pause } from '../../cluster/processes.ts';
import { issuedToken, issuerPublicKey, signedToken } from '../tokens.ts';

export interface Note {
  readonly sentMs: number;
  readonly text: string;
}

/** A shared channel by its name, or the inbox of the user with this number. */
export type Audience = string | number;

export type Publish = (to: Audience, note: Note) => Promise<unknown>;

export interface Product {
  /** Connects the application's backend. */
  publisher(channels: readonly string[]): Promise<Publish>;
  /** Resolves when the user listens. It reconnects by itself. */
  join(user: number, channels: readonly string[], received: (note: Note) => void): Promise<void>;
  /** Set if it keeps no history, so that a message has to wait until all users are back. */
  readonly connectedCount?: number;
}

const timeoutMs = 180_000;

function daybook(urls: readonly string[]): Product {
  const inbox = 'inbox';
  return {
    async publisher(channels) {
      const client = new Client({ url: urls, token: signedToken({ sub: 'root' }), timeoutMs });
      await client.admin.post('namespaces/public/default/retention', { retentionTimeInMinutes: 60, retentionSizeInMB: 100 });
      await client.admin.put('tenants/public/issuers/web', { publicKey: issuerPublicKey });
      const producers = new Map<Audience, ReturnType<Client['producer']>>();
      await forEachOf([...channels, inbox], 4, async (name) => {
        const producer = client.producer(name);
        producers.set(name, producer);
        await producer.ready();
      });
      return async (to, note) => producers.get(typeof to === 'string' ? to : inbox)?.send(note, typeof to === 'string' ? {} : { key: `user-${to}` });
    },
    async join(user, channels, received) {
      const permissions = [...channels.map((topic) => ({ topic })), { topic: inbox, filter: 'key = $role' }];
      const token = issuedToken({ sub: `user-${user}`, daybook: { permissions: permissions.map((one) => ({ ...one, actions: ['consume'] })) } });
      const client = new Client({ url: urls, token, timeoutMs });
      const readers = permissions.map(({ topic }) => client.reader(topic));
      await Promise.all(readers.map((reader) => reader.ready()));
      for (const reader of readers)
        void (async () => {
          for await (const message of reader) received(message.json() as Note);
        })();
    },
  };
}

const channelOf = (to: Audience): string => (typeof to === 'string' ? to : `inbox-${to}`);

function centrifugo([url = '']: readonly string[]): Product {
  const connect = (sub: string): Centrifuge => {
    const options = { token: issuedToken({ sub }), websocket: WebSocket, timeout: timeoutMs };
    const client = new Centrifuge(`${url.replace('http', 'ws')}/connection/websocket`, options);
    client.on('error', () => {}).connect();
    return client;
  };
  return {
    async publisher() {
      const client = connect('root');
      await client.ready();
      return (to, note) => client.publish(channelOf(to), note);
    },
    async join(user, channels, received) {
      const client = connect(`user-${user}`);
      const subscriptions = [...channels, user].map((to) => client.newSubscription(channelOf(to)).on('publication', ({ data }) => received(data)));
      for (const subscription of subscriptions) subscription.subscribe();
      await Promise.all(subscriptions.map((subscription) => subscription.ready()));
    },
  };
}

/** For `startBareChannels`. */
function bare([url = '']: readonly string[]): Product {
  const open = async (channels: readonly Audience[], received: (note: Note) => void): Promise<WebSocket> => {
    const socket = new WebSocket(`${url.replace('http', 'ws')}/${channels.map(channelOf)}`, { perMessageDeflate: false });
    await once(
      socket.on('message', (data) => received(JSON.parse(String(data)))),
      'open',
    );
    return socket.on('error', () => {});
  };
  const product = {
    connectedCount: 0,
    async publisher(): Promise<Publish> {
      const socket = await open([], () => {});
      return async (to, note) => socket.send(`${channelOf(to)} ${JSON.stringify(note)}`);
    },
    async join(user: number, channels: readonly string[], received: (note: Note) => void): Promise<void> {
      const rejoin = async (): Promise<void> => {
        await pause(Math.random() * 250);
        await product.join(user, channels, received).catch(rejoin);
      };
      (await open([...channels, user], received)).once('close', () => {
        product.connectedCount--;
        void rejoin();
      });
      product.connectedCount++;
    },
  };
  return product;
}

export const products = { daybook, centrifugo, bare };
