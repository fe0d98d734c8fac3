// The same operations through each interface. A message is JSON with its index as `id`, and with the time at which it is `due`.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { Client, recordSchema } from '@daybook/client';
import { forEachOf } from '@daybook/runtime';
import WebSocket from 'ws';
import { until } from '../../cluster/processes.ts';
import { call } from '../drivers/websocket.ts';
import { type Site, topicPath, turnMaxMs } from './site.ts';

export interface Job {
  readonly topic: string;
  readonly count: number;
  /** By default, every message has its own key. */
  readonly keysCount?: number;
  /** Each message is due 500 to 1,000 ms after it is sent. */
  readonly isDelayed?: boolean;
  /** With {@link record} as the schema. */
  readonly isTyped?: boolean;
  readonly subscription?: string;
  readonly type?: 'Shared' | 'Key_Shared';
  readonly consumersCount?: number;
  readonly filter?: string;
}

/** Each resolves to the ids that it has received, in that order. */
export interface Operations {
  send(job: Job): Promise<unknown>;
  consume(job: Job): Promise<number[]>;
  /** From the earliest message, without a subscription. */
  read(job: Job): Promise<number[]>;
  /** The latest value of each key. */
  table(job: Job): Promise<number[]>;
  /** Moves each message to `TOPIC-out` in a transaction of its own, {@link lanesCount} at a time. */
  transact(job: Job): Promise<unknown>;
  /** Fails each message twice, and consumes `TOPIC-dead`. */
  reject(job: Job): Promise<number[]>;
}

type Value = { id: number; due: number; text: string };
type Outgoing = { value: Value; key: string; deliverAt?: number };

const inFlight = 1000;
const lanesCount = 20;
const text = 'x'.repeat(200);
export const record = {
  type: 'record',
  name: 'Item',
  fields: [
    { name: 'id', type: 'int' },
    { name: 'due', type: 'double' },
    { name: 'text', type: 'string' },
  ],
} as const;

export const range = (count: number): number[] => [...Array(count).keys()];
export const each = (count: number, lanes: number, task: (index: number) => Promise<unknown>): Promise<void> =>
  forEachOf(Array(count).keys(), lanes, async (index) => void (await task(index)));

function outgoing({ count, keysCount = count, isDelayed }: Job, id: number): Outgoing {
  const due = isDelayed ? Date.now() + 500 + ((id * 7919) % 500) : 0;
  return { value: { id, due, text }, key: `k${id % keysCount}`, ...(isDelayed && { deliverAt: due }) };
}

function idOf(json: string): number {
  const { id, due } = JSON.parse(json) as Value;
  if (due > Date.now()) throw new Error(`message ${id} arrived early`);
  return id;
}

/** Resolves when `start` has passed on `count` values. */
function gather<T>(count: number, start: (add: (value: T) => void) => Promise<unknown>): Promise<T[]> {
  const values: T[] = [];
  return new Promise((resolve, reject) => start((value) => values.push(value) === count && resolve(values)).catch(reject));
}

function library({ main }: Site): Operations {
  const withClient =
    <T>(use: (client: Client, job: Job) => Promise<T>) =>
    (job: Job): Promise<T> => {
      const client = new Client(main.httpUrl);
      return use(client, job).finally(() => client.close());
    };
  const consume = (client: Client, { topic, count, subscription = 's', type = 'Shared', consumersCount = 1 }: Job): Promise<number[]> =>
    gather(count, (add) =>
      each(consumersCount, consumersCount, () => client.consumer(topic, subscription, { type }).run((one) => add(idOf(one.text)))),
    );
  return {
    send: withClient((client, job) => {
      const producer = job.isTyped ? client.producer(job.topic, { schema: recordSchema(record) }) : client.producer(job.topic);
      return each(job.count, inFlight, (id) => {
        const { value, key, deliverAt } = outgoing(job, id);
        return producer.send(value, deliverAt === undefined ? { key } : { key, deliverAt: new Date(deliverAt) });
      });
    }),
    consume: withClient(consume),
    read: withClient(async (client, { topic, count, filter }) => {
      const ids: number[] = [];
      for await (const one of client.reader(topic, { startAfter: 'earliest', ...(filter && { filter }) }))
        if (ids.push(idOf(one.text)) === count) break;
      return ids;
    }),
    table: withClient(async (client, { topic }) => {
      const view = client.tableView(topic);
      await view.ready();
      return [...view.values()].map((value) => (value as Value).id);
    }),
    transact: withClient((client, { topic, count }) => {
      const input = client.consumer(topic, 's', { type: 'Shared' });
      const output = client.producer(`${topic}-out`);
      return each(count, lanesCount, async () => {
        const one = (await input.receive()) ?? assert.fail('the input has ended');
        await client.transaction((tx) => Promise.all([tx.send(output, one.payload), tx.ack(one)]));
      });
    }),
    reject: withClient(async (client, { topic, count }) => {
      const failing = client.consumer(topic, 's', { type: 'Shared', retryDelayMs: 100, deadLetters: { maxRetries: 1, topic: `${topic}-dead` } });
      const [ids] = await Promise.all([
        consume(client, { topic: `${topic}-dead`, count }),
        each(2 * count, 1, async () => (await failing.receive())?.nack()),
      ]);
      return ids;
    }),
  };
}

type Frame = { messageId: string; payload: string; key: string; txnId: string; result?: string; context?: string };
type Socket = { tell(frame: object): void; ask(frame: object): Promise<Frame> };
type Open = (path: string, onMessage?: (frame: Frame, socket: Socket) => void) => Promise<Socket>;

/** Fails if a socket does, and closes all of them at the end. */
async function withSockets<T>({ main }: Site, use: (open: Open) => Promise<T>): Promise<T> {
  const opened: WebSocket[] = [];
  const result = new Promise<T>((resolve, reject) => {
    const open: Open = async (path, onMessage) => {
      const raw = new WebSocket(`${main.httpUrl.replace('http', 'ws')}/ws/v2/${path}`);
      const waiting = new Map<string | undefined, (frame: Frame) => void>();
      let askedCount = 0;
      const tell = (frame: object): void => raw.send(JSON.stringify(frame));
      const ask = (frame: object): Promise<Frame> =>
        new Promise((answer) => {
          waiting.set(String(++askedCount), answer);
          tell({ ...frame, context: String(askedCount) });
        });
      opened.push(raw);
      raw.on('error', reject).on('close', (code, reason) => reject(new Error(`${path} closed with ${code} ${reason}`)));
      raw.on('message', (data) => {
        try {
          const frame = JSON.parse(String(data)) as Frame;
          if (frame.result === undefined) return onMessage?.(frame, { tell, ask });
          if (frame.result !== 'ok') throw new Error(String(data));
          waiting.get(frame.context)?.(frame);
          waiting.delete(frame.context);
        } catch (error) {
          reject(error);
        }
      });
      await once(raw, 'open');
      return { tell, ask };
    };
    use(open).then(resolve, reject);
  });
  try {
    return await result;
  } finally {
    for (const raw of opened) raw.close();
    await until('the sockets are closed', turnMaxMs, () => opened.every((raw) => raw.readyState === raw.CLOSED));
  }
}

function webSocket(site: Site): Operations {
  const using =
    <T>(use: (open: Open, job: Job) => Promise<T>) =>
    (job: Job): Promise<T> =>
      withSockets(site, (open) => use(open, job));
  const take = (open: Open, path: string, count: number, socketsCount = 1): Promise<number[]> =>
    gather(count, (add) =>
      each(socketsCount, socketsCount, () =>
        open(path, ({ messageId, payload }, { tell }) => {
          tell({ messageId });
          add(idOf(Buffer.from(payload, 'base64').toString()));
        }),
      ),
    );
  const consumer = ({ topic, subscription = 's', type = 'Shared' }: Job): string =>
    `consumer/${topicPath(topic)}/${subscription}?subscriptionType=${type}`;
  const reader = ({ topic }: Job): string => `reader/${topicPath(topic)}?messageId=earliest`;
  return {
    send: using(async (open, job) => {
      const { ask } = await open(`producer/${topicPath(job.topic)}`);
      await each(job.count, inFlight / 2, (id) => {
        const { value, ...options } = outgoing(job, id);
        return ask({ payload: Buffer.from(JSON.stringify(value)).toString('base64'), ...options });
      });
    }),
    consume: using((open, job) => take(open, consumer(job), job.count, job.consumersCount)),
    read: using((open, job) => take(open, reader(job) + (job.filter ? `&filter=${encodeURIComponent(job.filter)}` : ''), job.count)),
    table: using((open, job) => take(open, `${reader(job)}&readCompacted=true`, job.count)),
    transact: using(async (open, job) => {
      const coordinator = await open('transactions');
      const output = await open(`producer/${topicPath(job.topic)}-out`);
      const move = async ({ messageId, payload }: Frame, input: Socket): Promise<unknown> => {
        const { txnId } = await coordinator.ask({ type: 'begin', timeoutMs: 60_000 });
        await Promise.all([output.ask({ payload, txnId }), input.ask({ messageId, txnId })]);
        return coordinator.ask({ type: 'commit', txnId });
      };
      await gather(job.count, (add) => open(`${consumer(job)}&receiverQueueSize=${lanesCount}`, (frame, input) => void move(frame, input).then(add)));
    }),
    reject: using(async (open, job) => {
      const retries = `&maxRedeliverCount=1&negativeAckRedeliveryDelay=100&deadLetterTopic=${job.topic}-dead`;
      await open(consumer(job) + retries, ({ messageId }, { tell }) => tell({ type: 'negativeAcknowledge', messageId }));
      return take(open, consumer({ ...job, topic: `${job.topic}-dead` }), job.count);
    }),
  };
}

/** Features.java. */
function java(site: Site): Operations {
  const ask = (operation: string) => async (job: Job) =>
    (await site.java().ask(JSON.stringify({ operation, url: site.main.serviceUrl, ...job }))).ids as number[];
  return { send: ask('send'), consume: ask('consume'), read: ask('read'), table: ask('table'), transact: ask('transact'), reject: ask('reject') };
}

function rest({ main }: Site): Partial<Operations> {
  const perRequest = 100;
  return {
    send: (job) =>
      each(Math.ceil(job.count / perRequest), inFlight / perRequest, async (request) => {
        const messages = range(Math.min(perRequest, job.count - request * perRequest)).map((index) => {
          const { value, ...options } = outgoing(job, request * perRequest + index);
          return { payload: JSON.stringify(value), ...options };
        });
        const valueSchema = job.isTyped
          ? JSON.stringify({ name: '', type: 'JSON', schema: btoa(JSON.stringify(record)), properties: {} })
          : undefined;
        const response = await call('POST', `${main.httpUrl}/topics/${topicPath(job.topic)}`, JSON.stringify({ valueSchema, messages }));
        if (/"errorCode":[^0]/.test(response)) throw new Error(response.slice(0, 300));
      }),
    async read({ topic, count, filter }) {
      const request = get(`${main.httpUrl}/topics/${topicPath(topic)}?${new URLSearchParams({ startAfter: 'earliest', ...(filter && { filter }) })}`);
      const [input] = (await once(request, 'response')) as [IncomingMessage];
      const ids: number[] = [];
      // Only the unnamed events are messages.
      let isNamed = false;
      for await (const line of createInterface({ input }).on('error', () => {})) {
        isNamed = line !== '' && (isNamed || line.startsWith('event:'));
        if (!isNamed && line.startsWith('data:') && ids.push(idOf(JSON.parse(line.slice(5)).text)) === count) break;
      }
      input.on('error', () => {}).destroy();
      return ids;
    },
  };
}

function cli(site: Site): Partial<Operations> {
  const lines = (job: Job): string => range(job.count).reduce((all, id) => `${all}${JSON.stringify(outgoing(job, id).value)}\n`, '');
  return {
    send: (job) => site.command(['produce', job.topic, '-q'], lines(job)),
    async consume({ topic, count, subscription = 's', type = 'Shared' }) {
      const output = await site.command(['consume', topic, '-s', subscription, '-t', type, '-n', String(count)]);
      return output.match(/\{"id".*\}/g)?.map(idOf) ?? [];
    },
  };
}

export const interfaces = { Library: library, WebSocket: webSocket, Java: java, REST: rest, CLI: cli };
export type Interface = keyof typeof interfaces;
