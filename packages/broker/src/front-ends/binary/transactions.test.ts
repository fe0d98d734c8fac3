import { inTransaction, MessageEncoder } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest } from '../shared/testing/front-end-under-test.ts';
import { tokenOf, withTokens } from '../shared/testing/tokens.ts';
import { RawClient } from './testing/raw-client.ts';

t.test('transactions belong to their role, store a resend once, and refuse late sends in order', async (t) => {
  const { frontEnd } = await frontEndUnderTest(t, { config: withTokens, binary: { port: 0 } });
  const connect = async (role) => {
    const client = new RawClient(`pulsar://127.0.0.1:${frontEnd.binary.server.address().port}`);
    t.teardown(() => client.socket.destroy());
    await client.connect({ authMethodName: 'token', authData: Buffer.from(await tokenOf(role)) });
    return client;
  };
  const owner = await connect('root');
  const stranger = await connect('stranger');
  const ask = async (client, type, command) => (await client.ask(type, { requestId: 1n, ...command })).command;
  t.match(await ask(stranger, 'PARTITIONED_METADATA', { topic: 'persistent://pulsar/system/transaction_coordinator_assign' }), { partitions: 1 });
  const id = await ask(owner, 'NEW_TXN', {});
  const commit = { ...id, txnAction: 'COMMIT' };
  t.match(await ask(stranger, 'END_TXN', commit), { error: 'TransactionNotFound', message: /another role/, txnidMostBits: 0n });
  t.match(await ask(stranger, 'ADD_PARTITION_TO_TXN', { ...(await ask(stranger, 'NEW_TXN', {})), partitions: ['t'] }), {
    error: 'AuthorizationError',
  });

  await ask(owner, 'PRODUCER', { topic: 't', producerId: 0n });
  const plain = new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: 1, payload: Buffer.from('x') });
  const transactional = inTransaction(plain, [0, 0]);
  const sendAll = async (...entries) => {
    for (const entry of entries) owner.send('SEND', { producerId: 0n, sequenceId: 0n }, entry);
    const responses = [];
    while (responses.length < entries.length) responses.push((await owner.next()).command);
    return responses.map(({ error, messageId }) => error ?? messageId.entryId);
  };
  t.same(await sendAll(transactional, plain, transactional), [0, 1, -1]);
  t.equal((await ask(owner, 'END_TXN', commit)).error, undefined);
  t.same(await sendAll(plain, transactional, plain), [2, 'NotAllowedError', 3]);
  t.equal((await ask(owner, 'END_TXN', commit)).error, 'TransactionNotFound');
  t.equal((await ask(await connect('root'), 'END_TXN', commit)).error, undefined, 'repeated after a reconnect');
});
