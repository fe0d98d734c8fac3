// One topic holds the messages of many users: what it costs to find those of one key.
import { Client } from '@daybook/client';
import { MessageEncoder } from '@daybook/proto';
import { BinaryConnection } from '../drivers/binary.ts';
import { figure, median, progress, type Report, type Run } from '../section.ts';
import { type Server, startDaybook } from '../servers.ts';

const sentAtOnce = 5000;
const messagesPerUser = 100;
const lastCount = 50;
const quietCount = 20;
const timeoutMs = 600_000;

/** Each quiet user has one message at either end. Returns the ids of the first ones. */
async function fill({ serviceUrl }: Server, client: Client, count: number): Promise<string[]> {
  await client.admin.post('namespaces/public/default/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  const producer = client.producer('inbox', { isBatching: false });
  const sendToQuiet = (): Promise<string[]> =>
    Promise.all(Array.from({ length: quietCount }, (_, user) => producer.send('x', { key: `quiet${user}` })));
  const ids = await sendToQuiet();
  const payload = Buffer.alloc(100, 'x');
  const usersCount = Math.ceil(count / messagesPerUser);
  const encoder = new MessageEncoder('filler');
  const connection = await BinaryConnection.open(serviceUrl);
  await connection.ask('PRODUCER', { topic: 'persistent://public/default/inbox', producerId: 1n, requestId: 1n, producerName: 'filler' });
  const send = (sequenceId: number): Promise<void> => {
    const entry = encoder.encodeShared({ sequenceId, publishTimeMs: Date.now(), payload, key: `u${sequenceId % usersCount}` });
    return connection.ask('SEND', { producerId: 1n, sequenceId: BigInt(sequenceId) }, entry);
  };
  for (let sent = 0; sent < count; sent += sentAtOnce) {
    connection.socket.cork();
    const receipts = Array.from({ length: sentAtOnce }, (_, index) => send(sent + index));
    connection.socket.uncork();
    await receipts.at(-1);
  }
  connection.socket.destroy();
  await sendToQuiet();
  await producer.close();
  return ids;
}

/** From opening a reader until it has so many messages. */
async function readingMs(client: Client, key: string, startAfter: string, count = 1): Promise<number> {
  const startMs = performance.now();
  const reader = client.reader('inbox', { startAfter, filter: `key = '${key}'` });
  for (let left = count; left > 0; left--) if ((await reader.receive())?.key !== key) throw new Error(`${key} lacks a message`);
  const tookMs = performance.now() - startMs;
  await reader.close();
  return tookMs;
}

/** From opening a reader, or asking for a page, until the last messages of a key or of the topic have arrived. */
async function lastMs(client: Client, how: 'reader' | 'page', key?: string): Promise<number> {
  const only = key === undefined ? {} : { filter: `key = '${key}'` };
  const startMs = performance.now();
  const reader = how === 'reader' ? client.reader('inbox', { ...only, last: lastCount }) : undefined;
  let count = reader === undefined ? (await client.history('inbox', { ...only, count: lastCount })).messages.length : 0;
  while (count < lastCount && (await reader?.receive({ timeoutMs: 30_000 })) !== undefined) count++;
  const tookMs = performance.now() - startMs;
  await reader?.close();
  if (count !== lastCount) throw new Error(`${key ?? 'the topic'} lacks a message`);
  return tookMs;
}

async function unreadMs(client: Client, key: string): Promise<number> {
  const box = await client.inbox('inbox', { filter: `key = '${key}'`, last: 1 });
  const startMs = performance.now();
  if ((await box.unread()) !== 2) throw new Error(`${key} has another number of unread messages`);
  const tookMs = performance.now() - startMs;
  await box.close();
  return tookMs;
}

async function connected(server: Server): Promise<Client> {
  const client = new Client({ url: server.httpUrl, timeoutMs });
  await client.reader('other').ready();
  return client;
}

export async function inbox(run: Run): Promise<Report> {
  await run.servers();
  const count = Math.ceil((10_000_000 * run.scale) / sentAtOnce) * sentAtOnce;
  const server = await startDaybook(run.settings.daybook);
  let client = await connected(server);
  const table = [['Event', 'ms']];
  const note = (event: string, ...timesMs: number[]): unknown => table.push(progress([event, figure(median(timesMs))]));
  try {
    const ids = await fill(server, client, count);
    const resume = (user: number): Promise<number> => readingMs(client, `quiet${user}`, ids[user] as string);
    const each = async (measure: (user: number) => Promise<number>): Promise<number[]> => {
      const timesMs: number[] = [];
      for (let user = 1; user < quietCount; user++) timesMs.push(await measure(user));
      return timesMs;
    };
    note('The first filter that the topic ever sees: it is indexed', await resume(0));
    note('A quiet user resumes before all other messages', ...(await each(resume)));
    note(`A user reads its ${messagesPerUser} messages`, ...(await each((user) => readingMs(client, `u${user}`, 'earliest', messagesPerUser))));
    // Each measurement has a key that has not been read before.
    for (const [round, how] of (['reader', 'page'] as const).entries()) {
      const keyOf = (user: number): string => `u${(round + 1) * quietCount + user}`;
      note(`The last ${lastCount} of the topic, as a ${how}`, ...(await each(() => lastMs(client, how))));
      note(`The last ${lastCount} of one key, as a ${how}`, ...(await each((user) => lastMs(client, how, keyOf(user)))));
    }
    note("A quiet user's unread count", ...(await each((user) => unreadMs(client, `quiet${user}`))));
    await client.close();
    await server.process.kill9();
    await server.launch();
    client = await connected(server);
    await client.reader('inbox').ready();
    note('After `kill -9`, the first quiet user resumes', await resume(0));
    note('The next ones', ...(await each(resume)));
    return { caption: `${figure(count)} unbatched messages of 100 bytes`, table };
  } finally {
    await client.close();
    await server.stop();
  }
}
