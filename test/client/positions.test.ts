import { Client } from '@daybook/client';
import t from 'tap';
import { createTopic, keepEverything, shapes } from './shapes.js';
import { take, textsOf, topics, twoBrokers } from './two-brokers.js';

const { first, client, admin } = await twoBrokers(t);
await keepEverything(admin);
const notices: string[] = [];
const watched = new Client({ url: `http://${first.base}`, onConnection: ({ kind }) => void (/gap|reset/.test(kind) && notices.push(kind)) });
t.teardown(() => watched.close({ timeoutMs: 100 }));

for (const shape of shapes) {
  t.test(`a position or a page's cursor of an earlier ${shape} topic → reset, and 409`, async (t) => {
    const topic = `recreated-${shape}`;
    await createTopic(admin, topic, shape);
    await client.producer(topic).sendAll(['one', 'two']);
    const reader = client.reader(topic, { startAfter: 'earliest' });
    await take(2, reader);
    const { before } = await client.history(topic, { count: 1 });
    await reader.close();
    const path = { plain: `${topics}/${topic}`, partitioned: `${topics}/${topic}/partitions`, scalable: `scalable/public/default/${topic}` }[shape];
    await admin.delete(`${path}?force=true`);
    await createTopic(admin, topic, shape);
    await client.producer(topic, { name: 'next' }).send('new');
    t.same([textsOf(await take(1, watched.reader(topic, { startAfter: reader.position }))), notices.splice(0)], [['new'], ['reset']]);
    await t.rejects(client.history(topic, { before }), { status: 409 });
  });

  t.test(`a seek or a replay on a ${shape} topic → a gap only if later messages are deleted`, async (t) => {
    const topic = `truncated-${shape}`;
    await createTopic(admin, topic, shape);
    const producer = client.producer(topic);
    const gone = await producer.send('gone', { key: 'k' });
    await admin.delete(`${topics}/${topic}/truncate`);
    const consumer = await watched.consumer(topic, 's');
    await producer.send('kept', { key: 'k' });
    const [kept] = await take(1, consumer);
    const gapsOf = (to: Date | { id: string }) => consumer.seek(to).then(() => notices.splice(0).length);
    const later = new Date(Date.now() + 1);
    t.same([await gapsOf(new Date(1)), await gapsOf({ id: String(gone) }), await gapsOf(kept), await gapsOf(later)], [1, 1, 0, 0]);
    const replay = (timeMs: number) => admin.post(`${topics}/${topic}/subscription/s/replay?timestamp=${timeMs}`);
    t.same([await replay(1), await replay(Number(later))], [{ gap: true }, undefined]);
  });
}
