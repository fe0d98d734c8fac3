// Lean WebSocket clients for one topic with many readers. Each message carries its number.
import { once } from 'node:events';
import { WebSocket } from 'ws';

export interface Broadcast {
  /** Resolves when it is subscribed. */
  reader(received: (number: number) => void, options?: ReaderOptions): Promise<WebSocket>;
  writer(): Promise<{ socket: WebSocket; send(number: number, key?: string): void }>;
}

/** For Daybook only. */
export interface ReaderOptions {
  readonly token?: string;
  /** It starts after this id, and keeps the id of its last message here. */
  readonly place?: { messageId?: string };
}

const payloadOf = (number: number): string => `@${number}@`.padEnd(200, 'x');

async function open(url: string, token?: string, message?: (data: Buffer, socket: WebSocket, isBinary: boolean) => void): Promise<WebSocket> {
  const socket = new WebSocket(url.replace(/^http/, 'ws'), {
    perMessageDeflate: false,
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
  });
  if (message !== undefined) socket.on('message', (data, isBinary) => message(data as Buffer, socket, isBinary));
  await once(socket, 'open');
  return socket;
}

function eachNumber(data: Buffer, received: (number: number) => void): void {
  for (const [, number] of data.toString('latin1').matchAll(/@(\d+)@/g)) received(Number(number));
}

async function writerOn(opening: Promise<WebSocket>, frameOf: (payload: string, key?: string) => string): ReturnType<Broadcast['writer']> {
  const socket = await opening;
  return { socket, send: (number, key) => socket.send(frameOf(payloadOf(number), key)) };
}

/** Sends a frame, and waits for one that includes `reply`. */
async function ask(socket: WebSocket, frame: string, reply: string): Promise<WebSocket> {
  const answered = new Promise<void>((resolve, reject) => {
    const closed = (): void => reject(new Error(`closed before ${reply}`));
    const listener = (data: Buffer): void => {
      if (data.includes('"refused"')) reject(new Error(String(data)));
      if (!data.includes(reply)) return;
      socket.off('message', listener).off('close', closed);
      resolve();
    };
    socket.on('message', listener).once('close', closed);
  });
  socket.send(frame);
  await answered;
  return socket;
}

export function bareBroadcast(url: string): Broadcast {
  return {
    reader: (received) => open(url, undefined, (data) => eachNumber(data, received)),
    writer: () => writerOn(open(url), (payload) => payload),
  };
}

export function natsBroadcast(url: string): Broadcast {
  const connect = async (commands: string, received = (_: number): void => {}): Promise<WebSocket> => {
    const socket = await open(url, undefined, (data, own) => (data.includes('PING') && own.send('PONG\r\n')) || eachNumber(data, received));
    return ask(socket, `CONNECT {"verbose":false}\r\n${commands}PING\r\n`, 'PONG');
  };
  return {
    reader: (received) => connect('SUB live 1\r\n', received),
    writer: () => writerOn(connect(''), (payload) => `PUB live 200\r\n${payload}\r\n`),
  };
}

export function centrifugoBroadcast(url: string): Broadcast {
  const connect = async (received = (_: number): void => {}): Promise<WebSocket> => {
    const socket = await open(`${url}/connection/websocket`, undefined, (data, own) => {
      if (data.includes('{}') && /^\{\}$/m.test(String(data))) own.send('{}');
      eachNumber(data, received);
    });
    return ask(socket, '{"id":1,"connect":{}}', '"connect"');
  };
  return {
    reader: async (received) => ask(await connect(received), '{"id":2,"subscribe":{"channel":"live"}}', '"subscribe"'),
    writer: () => writerOn(connect(), (data) => JSON.stringify({ id: 3, publish: { channel: 'live', data } })),
  };
}

/** With `isMultiplexed`, it speaks as `@daybook/client` does. Otherwise it uses Pulsar's API, whose window needs no acknowledgements here. */
export function daybookBroadcast(url: string, topic: string, { isMultiplexed, token }: { isMultiplexed: boolean; token?: string }): Broadcast {
  const path = `/ws/v2/reader/persistent/${topic}`;
  const plain: Broadcast['reader'] = (received) =>
    open(url + path, token, (data) => eachNumber(Buffer.from(JSON.parse(String(data)).payload, 'base64'), received));
  const multiplexed: Broadcast['reader'] = async (received, { token: own = token, place = {} } = {}) => {
    const messageIds: string[] = [];
    const socket = await open(`${url}/ws/v2/multiplex`, own, (data, self, isBinary) => {
      if (!isBinary) return;
      const listEnd = 4 + data.readUInt32BE(0);
      for (const { messageId } of JSON.parse(data.toString('utf8', 4, listEnd))) messageIds.push(messageId);
      place.messageId = messageIds.at(-1) as string;
      if (messageIds.length >= 50) self.send(`${JSON.stringify({ messageIds: messageIds.splice(0) })}#1`);
      eachNumber(data.subarray(listEnd), received);
    });
    const query = `?binary=true&receiverQueueSize=100&messageId=${encodeURIComponent(place.messageId ?? 'latest')}`;
    return ask(socket, JSON.stringify({ open: 1, path: path + query, origins: true }), '"opened"');
  };
  const frameOf = (payload: string, key?: string): string => JSON.stringify({ payload: btoa(payload), key });
  return { reader: isMultiplexed ? multiplexed : plain, writer: () => writerOn(open(`${url}/ws/v2/producer/persistent/${topic}`, token), frameOf) };
}
