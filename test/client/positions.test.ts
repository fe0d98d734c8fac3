import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@daybook/client';
import t from 'tap';
import { createTopic, keepEverything, shapes } from './shapes.ts';
import { take, textsOf, topics, twoBrokers } from './two-brokers.ts';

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

  t.test(`a stored position on a truncated ${shape} topic → one gap, and none for other keys or aborted messages`, async (t) => {
    const topic = `resumed-${shape}`;
    await createTopic(admin, topic, shape);
    const producer = client.producer(topic);
    const truncate = () => admin.delete(`${topics}/${topic}/truncate`);
    /** Reads up to a new message, and returns the position and whether there was a gap. */
    const resume = async (startAfter: string, filter?: string) => {
      const reader = await watched.reader(topic, { startAfter, ...(filter && { filter }) });
      await producer.send('next', { key: 'me' });
      await take(1, reader);
      await reader.close();
      return [reader.position, notices.splice(0).length > 0] as const;
    };
    const [start] = await resume('latest', "key = 'me'");
    await Promise.all([...'abcdefgh'].map((key) => producer.send('other', { key })));
    await truncate();
    const [, isFilteredGap] = await resume(start, "key = 'me'");
    await truncate();
    const [afterGap, isGap] = await resume(start);
    const [complete, isGapAgain] = await resume(afterGap);
    await client.transaction((one) => one.send(producer, 'aborted', { key: 'me' }).then(() => Promise.reject(new Error()))).catch(() => {});
    await truncate();
    t.same([isFilteredGap, isGap, isGapAgain, (await resume(complete))[1]], [false, true, false, false]);
  });

  t.test(`a reader with last opens during a transaction on a ${shape} topic → it and the history before it have each message once`, async (t) => {
    const topic = `held-${shape}`;
    await createTopic(admin, topic, shape);
    const producer = client.producer(topic);
    const later = [...'abcdef'];
    for (const text of ['oldest', 'old']) await producer.send(text, { key: 'k' });
    const reader = await client.transaction(async (transaction) => {
      await transaction.send(producer, 'held', { key: 'k' });
      for (const key of later) await producer.send(key, { key });
      return { opened: await client.reader(topic, { last: 1 }) };
    });
    const live = await take(later.length + 2, reader.opened);
    const { messages: older } = await client.history(topic, { before: live[0].id });
    t.same([textsOf(older), textsOf(live).sort()], [['oldest'], [...later, 'held', 'old']]);
  });
}

t.test('the position of a reader that was never ready stands for its start', async (t) => {
  await client.producer('unready').sendAll(['one', 'two']);
  const { position } = client.reader('unready', { last: 1 });
  t.same(textsOf(await take(1, client.reader('unready', { startAfter: position }))), ['two']);
});

t.test('a delayed notification is deleted before it is due → the inbox does not show it', async (t) => {
  const inbox = await client.inbox('deleted-early');
  const next = inbox.receive();
  await client.producer('deleted-early').send('deleted', { deliverAfterMs: 1500 });
  await admin.delete(`${topics}/deleted-early/truncate`);
  await client.producer('deleted-early').send('kept', { deliverAfterMs: 1600 });
  t.equal((await next)?.text, 'kept');
});

for (const isDurable of [true, false])
  t.test(
    `a seek to a message of a partitioned topic, ${isDurable ? 'durable' : 'not durable'} → every partition replays from its time`,
    async (t) => {
      const topic = `steps-${isDurable}`;
      await createTopic(admin, topic, 'partitioned');
      const consumer = await client.consumer(topic, 's', { isDurable, start: 'earliest' });
      const alone = await client.consumer(`${topic}-partition-0`, 'alone', { start: 'earliest' });
      const texts = ['a', 'b', 'c', 'd', 'e', 'f'];
      for (const [at, text] of texts.entries()) {
        await client.producer(`${topic}-partition-${at % 2}`).send(text);
        await sleep(3);
      }
      const receive = async (from, count) => {
        const messages = [];
        while (messages.length < count) messages.push(await from.receive({ timeoutMs: 10_000 }));
        t.equal(await from.receive({ timeoutMs: 200 }), undefined);
        return messages.toSorted((one, other) => one.text.localeCompare(other.text));
      };
      const messages = await receive(consumer, 6);
      for (const at of [3, 1, 4]) {
        await consumer.seek(messages[at]);
        t.same(
          (await receive(consumer, 6 - at)).map(({ text }) => text),
          texts.slice(at),
        );
      }
      await alone.seek((await receive(alone, 3))[1]);
      t.same(
        (await receive(alone, 2)).map(({ text }) => text),
        ['c', 'e'],
      );
    },
  );
