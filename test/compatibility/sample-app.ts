import { generateKeyPairSync } from 'node:crypto';
import type { Client } from '@daybook/client';
import type { Test } from 'tap';

/* The formats of feature level 6, in a tenant of their own: idempotency keys, a stored index, read marks and revoked users. */

/** Keeps the idempotency keys of a fixture for a hundred years. */
export const lastingKeysSetting: string = `idempotencyWindowMinutes=${100 * 365 * 24 * 60}`;

const namespace = 'app/web';
const keyedTopics = [`${namespace}/checkouts`, `${namespace}/parted-checkouts`, `topic://${namespace}/split-checkouts`];
const indexedTopic = `${namespace}/indexed`;
const inboxTopic = `${namespace}/notifications`;
/** A smaller block of the index is not stored. */
const indexedCount = 1_200;
const usersCount = 100;

export interface AppContents {
  readonly revokedUsers: unknown;
  /** The id and text of each message with one key. */
  readonly filtered: string[];
  readonly notifications: { readonly text: string; readonly isRead: boolean }[];
  readonly unreadCount: number;
}

/** Sends a message to each kind of topic, and returns for each whether it was a duplicate. */
export async function sendWithKey(client: Client, idempotencyKey: string): Promise<boolean[]> {
  const send = async (topic: string): Promise<boolean> => {
    const producer = client.producer(topic);
    const { duplicate } = await producer.send(idempotencyKey, { key: 'cart', idempotencyKey });
    await producer.close();
    return duplicate === true;
  };
  return Promise.all(keyedTopics.map(send));
}

async function readFiltered(client: Client): Promise<string[]> {
  const reader = client.reader(indexedTopic, { startAfter: 'earliest', filter: "key = 'user-7'" });
  const found: string[] = [];
  while (found.length < indexedCount / usersCount) {
    const message = await reader.receive();
    if (message === undefined) break;
    found.push(`${message.id}|${message.text}`);
  }
  await reader.close();
  return found;
}

async function writeKeys(client: Client): Promise<void> {
  const { admin } = client;
  const scalable = `scalable/${namespace}/split-checkouts`;
  await admin.put(`persistent/${namespace}/parted-checkouts/partitions`, 2);
  await admin.put(`${scalable}?numInitialSegments=1`);
  await admin.post(`${scalable}/autoScalePolicy`, { enabled: false });
  await sendWithKey(client, 'before the split');
  await admin.post(`${scalable}/split/0`);
  await sendWithKey(client, 'in a snapshot');
}

async function writeIndex(client: Client): Promise<void> {
  const producer = client.producer(indexedTopic);
  await Promise.all(Array.from({ length: indexedCount }, (_, index) => producer.send(`${index}`, { key: `user-${index % usersCount}` })));
  await producer.close();
  // A search builds the block of a closed ledger, which the topic then stores.
  await client.admin.put(`persistent/${indexedTopic}/unload`);
  await readFiltered(client);
}

async function writeReadMarks(client: Client): Promise<void> {
  await client.producer(inboxTopic).sendAll(['read', 'unread', 'read too', 'unread too']);
  const inbox = client.inbox(inboxTopic);
  for (let count = 0; count < 4; count++) {
    const message = await inbox.receive();
    if (message?.text.startsWith('read')) await inbox.markRead(message);
  }
  await inbox.close();
}

export async function writeApp(client: Client): Promise<void> {
  const { admin } = client;
  const publicKey = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' });
  await admin.put('tenants/app', { allowedClusters: ['standalone'] });
  await admin.put('tenants/app/issuers/web', { publicKey });
  for (const user of ['mallory', 'ü.ser@example.com']) await admin.put(`tenants/app/revokedUsers/${encodeURIComponent(user)}`);
  await admin.put(`namespaces/${namespace}`);
  await admin.post(`namespaces/${namespace}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  await writeIndex(client);
  await writeKeys(client);
  await writeReadMarks(client);
}

export async function readApp(client: Client): Promise<AppContents> {
  const inbox = client.inbox(inboxTopic);
  const messages = [];
  for (let count = 0; count < 4; count++) messages.push(await inbox.receive());
  const unreadCount = await inbox.unread();
  const notifications = messages.flatMap((message) => (message === undefined ? [] : { text: message.text, isRead: inbox.isRead(message) }));
  await inbox.close();
  return { revokedUsers: await client.admin.get('tenants/app/revokedUsers'), filtered: await readFiltered(client), notifications, unreadCount };
}

/** For a data folder. A backup holds no idempotency keys. */
export async function checkKeys(t: Test, client: Client): Promise<void> {
  for (const key of ['before the split', 'in a snapshot', 'only in the journal'])
    t.strictSame(await sendWithKey(client, key), [true, true, true], `the idempotency key "${key}" holds`);
  t.strictSame(await sendWithKey(client, 'new'), [false, false, false], 'a new idempotency key is no duplicate');
}
