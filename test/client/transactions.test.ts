import { frontEndUnderTest, rest, TestClient } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t from 'tap';
import { until } from '../cluster/processes.ts';

const topics = '/admin/v2/persistent/public/default';
const root = '/admin/v3/transactions';

async function setUp(t, config = {}) {
  const { base, cluster, errors } = await frontEndUnderTest(t, { config });
  await frontEndUnderTest(t, { cluster, config });
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close());
  const call = async (method, path, body = undefined) => (await rest(base, method, path, body)).json;
  const aborted = (work) =>
    t.rejects(
      client.transaction(async (tx) => {
        await work(tx);
        throw new Error('changed my mind');
      }),
      { message: 'changed my mind' },
    );
  return { base, client, call, aborted, errors };
}

async function take(source, count) {
  const messages = [];
  while (messages.length < count) messages.push(await source.receive({ timeoutMs: 10_000 }));
  return messages;
}

const textsOf = (messages) => messages.map((message) => message?.text);

t.test('batches move between partitioned topics on two brokers exactly once, and a poison message is dead-lettered', async (t) => {
  const { client, call, errors } = await setUp(t, { brokerDeduplicationEnabled: true });
  for (const name of ['in', 'out']) await call('PUT', `${topics}/${name}/partitions`, '4');
  const inputs = Array.from({ length: 40 }, (_, index) => `m${index}`);
  const consumer = await client.consumer('in', 's', { type: 'Shared', retryDelayMs: 0, deadLetters: { maxRetries: 2 } });
  const results = await client.consumer('out', 's');
  const source = client.producer('in');
  const target = client.producer('out');
  await client.transaction((tx) => {
    for (const [index, text] of [...inputs, 'poison'].entries()) void tx.send(source, text, { key: `k${index >> 2}` });
  });
  void consumer.run(
    (message) =>
      client.transaction(async (tx) => {
        tx.ack(message);
        await tx.send(target, message.text, { key: message.key });
        if (message.text === 'poison' || (message.redeliveryCount === 0 && message.text.endsWith('3'))) throw new Error('fails');
      }),
    { concurrency: 8, onError: () => {} },
  );
  t.same(textsOf(await take(results, 40)).sort(), inputs.toSorted());
  t.same(textsOf(await take(client.consumer('in-s-DLQ', 's', { start: 'earliest' }), 1)), ['poison']);
  await until(
    'the inputs are acknowledged',
    10_000,
    async () => (await call('GET', `${topics}/in/partitioned-stats`)).subscriptions.s.msgBacklog === 0,
  );
  t.match(await call('GET', `${topics}/out/partitioned-stats`), {
    committedTxnCount: 40,
    abortedTxnCount: 7,
    subscriptions: { s: { msgBacklog: 40 } },
  });
  t.same(errors, []);
});

t.test('no read path shows aborted messages, before or after a reload', async (t) => {
  const { base, client, call, aborted } = await setUp(t);
  await call('PUT', `${topics}/t/subscription/s`);
  const producer = client.producer('t');
  await aborted((tx) => tx.send(producer, '0', { key: 'gone', deliverAfterMs: 1 }));
  await client.transaction((tx) => tx.send(producer, '1', { key: 'a' }));
  await producer.send('2', { key: 'b' });
  await aborted((tx) => Promise.all([tx.send(producer, '3', { key: 'a' }), tx.send(producer, '4', { key: 'a' })]));
  for (const step of ['', 'unload', 'compaction']) {
    if (step !== '') await call('PUT', `${topics}/t/${step}`);
    await until('compaction has ended', 10_000, async () => (await call('GET', `${topics}/t/compaction`)).status !== 'RUNNING');
    const consumer = client.consumer('t', 's', { type: 'Shared', retryDelayMs: 0 });
    await consumer.seek('earliest');
    for (const round of ['seek', 'redelivery']) {
      const messages = await take(consumer, 2);
      t.same(textsOf(messages), ['1', '2'], `${step} ${round}`);
      for (const message of messages) message.nack();
    }
    await consumer.close();
    t.equal((await call('GET', `${topics}/t/stats`)).subscriptions.s.msgBacklog, 2);
    t.same(
      (await call('GET', `${topics}/t/subscription/s/peek?count=9`)).messages.map(({ key }) => key),
      ['a', 'b'],
    );
    t.equal(await call('GET', `${topics}/t/examinemessage?initialPosition=latest&messagePosition=1`), 2);
    const { ledgerId, entryId } = await call('GET', `${topics}/t/lastMessageId`);
    t.equal(entryId, 2);
    t.equal((await rest(base, 'GET', `${topics}/t/ledger/${ledgerId}/entry/3`)).status, 404);
    const view = client.tableView('t');
    await view.ready();
    t.same([view.size, view.get('a'), view.get('b')], [2, 1, 2], 'a table view does not wait for an aborted last entry');
    await view.close();
  }
});

t.test('an open transaction survives reloads, holds later messages back, and an operator can find and abort it', async (t) => {
  const { client, call } = await setUp(t);
  const consumer = await client.consumer('t', 's');
  const producer = client.producer('t');
  await t.rejects(
    client.transaction(async (tx) => {
      await tx.send(producer, 'never');
      await producer.send('plain');
      await call('PUT', `${topics}/t/unload`);
      await call('PUT', '/admin/v2/namespaces/pulsar/system/unload');
      t.match((await call('GET', `${topics}/t/subscription/s/explain`)).reasons[0], { code: 'open-transaction', transaction: tx.id });
      t.equal((await call('GET', `${topics}/t/lastMessageId`)).entryId, -1);
      t.match(await call('GET', `${root}/transactionMetadata/0/0`), {
        txnId: '(0,0)',
        status: 'OPEN',
        producedPartitions: { 'persistent://public/default/t': { startPosition: /:0$/ } },
      });
      t.same(Object.keys(await call('GET', `${root}/slowTransactions/0`)), ['(0,0)']);
      t.match(await call('DELETE', '/admin/v2/persistent/pulsar/system/transaction_coordinator_assign/partitions?force=true'), {
        code: 'TRANSACTION_COORDINATOR_TOPIC',
      });
      await call('POST', `${root}/abortTransaction/0/0`);
      const [late, plain] = await Promise.allSettled([tx.send(producer, 'late'), producer.send('after')]);
      t.match([late, plain], [{ status: 'rejected' }, { status: 'fulfilled' }]);
    }),
    { message: /no longer open: it has aborted/ },
  );
  t.same(textsOf(await take(consumer, 2)), ['plain', 'after']);
  t.match(await call('GET', `${root}/coordinatorStats`), { 0: { ongoingTxnSize: 0, lowWaterMark: 0 } });
});

t.test('a transaction ends although its topics are terminated or deleted', async (t) => {
  const { client, call } = await setUp(t);
  const consumer = await client.consumer('closed', 's');
  await client.transaction(async (tx) => {
    for (const name of ['closed', 'gone']) await tx.send(client.producer(name), name);
    await call('POST', `${topics}/closed/terminate`);
    await call('DELETE', `${topics}/gone?force=true`);
  });
  t.same(textsOf(await take(consumer, 1)), ['closed']);
  t.same(await call('GET', `${root}/slowTransactions/0`), {});
});

t.test('limits, conflicts and bad frames are refused one by one', async (t) => {
  const { base, client } = await setUp(t, { maxActiveTransactionsPerCoordinator: 2 });
  const paths = ['transactions', 'consumer/persistent/public/default/t/s', 'producer/persistent/public/default/t'];
  const [control, consumer, producer] = await Promise.all(paths.map((path) => TestClient.open(base, path)));
  const ask = async (socket, frame) => {
    socket.send(frame);
    return (await socket.take(1))[0];
  };
  await t.rejects(
    client.transaction((tx) => tx.send(client.producer('non-persistent://public/default/n'), '')),
    { message: /non-persistent/ },
  );
  for (const frame of ['{', 'null', { type: 'commit' }, { type: 'abort', txnId: '€' }, { type: 'begin', timeoutMs: 1e12 }])
    t.match(await ask(control, frame), { status: 400 });
  for (const txnId of ['0:99', '7:0', 'x']) t.match(await ask(producer, { payload: '', txnId }), { errorMsg: /not found|not a transaction id/ });
  const one = await ask(control, { type: 'begin' });
  const other = await ask(control, { type: 'begin' });
  const third = await ask(control, { type: 'begin' });
  t.match(third, { code: 'TRANSACTION_TOO_MANY' });
  const { messageId } = await ask(producer, { payload: '' });
  await consumer.take(1);
  t.match(await ask(consumer, { messageIds: [messageId, messageId], txnId: one.txnId }), { errorMsg: /twice/ });
  t.match(await ask(consumer, { messageId, txnId: one.txnId, context: 'c' }), { result: 'ok', context: 'c' });
  t.match(await ask(consumer, { type: 'acknowledgeCumulative', messageId, txnId: other.txnId }), { code: 'TRANSACTION_CONFLICT' });
  await ask(control, { type: 'abort', txnId: one.txnId });
  t.match(await consumer.take(1), [{ messageId, redeliveryCount: 1 }]);
  t.match(await ask(consumer, { type: 'acknowledgeCumulative', messageId, txnId: other.txnId }), { result: 'ok' });
  for (const attempt of ['first', 'repeated']) t.match(await ask(control, { type: 'commit', txnId: other.txnId }), { result: 'ok' }, attempt);
  t.match(await ask(consumer, { messageId, txnId: (await ask(control, { type: 'begin' })).txnId }), { errorMsg: /already acknowledged/ });
});

t.test('with transactions disabled, the refusal names the setting', async (t) => {
  const { client } = await setUp(t, { transactionCoordinatorEnabled: false });
  await t.rejects(
    client.transaction(() => {}),
    { code: 'REFUSED', message: /transactionCoordinatorEnabled/ },
  );
});
