import { globSync, readFileSync } from 'node:fs';
import { paths } from '@daybook/metadata';
import { MessageEncoder } from '@daybook/proto';
import { withIdempotencyDigest } from '@daybook/proto/internal';
import t from 'tap';
import { ClusterWorld, topicName } from '../cluster/ownership/testing/cluster-world.ts';
import { idempotencyDigest } from '../common/contract/idempotency.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';
import { undeclaredState } from '../testing/found-state.ts';
import { stateKinds } from './state-kinds.ts';
import { declarations, sideLogNames, stateOfCursorProperty, stateOfLogProperty } from './stored-state.ts';

t.test('every stored name has one declaration', async (t) => {
  const names = declarations.flatMap(({ cursor = [], sideLog = [], logProperties = [], cursorProperties = [], records = [] }) =>
    [cursor, sideLog, logProperties, cursorProperties, records].flat(),
  );
  t.equal(new Set(names).size, names.length);
  const sources = globSync('../{admin,features,storage,topics}/**/!(*.test).ts', { cwd: import.meta.dirname });
  const texts = sources.map((path) => readFileSync(`${import.meta.dirname}/${path}`, 'utf8'));
  const logKeys = texts.flatMap((text) => Array.from(text.matchAll(/Key(?:: \w+)? = '(#\w+)'/g), ([, key]) => key));
  t.ok(logKeys.length > 15);
  t.same(
    logKeys.filter((key) => stateOfLogProperty(key) === stateKinds.userProperties),
    [],
  );
});

t.test('a segment is being pruned → the note of its deletion is declared', async (t) => {
  const metadata = new Map([
    [paths.managedLedger('a/b/persistent/t-partition-1'), Buffer.alloc(0)],
    [paths.deletedLog('a/b/persistent/t-partition-0'), Buffer.alloc(0)],
  ]);
  t.same(undeclaredState(metadata), []);
  t.equal(undeclaredState(metadata.set('/daybook/other/a%2Fb%2Ft', Buffer.alloc(0))).length, 1);
});

t.test('a name that continues a declared one belongs to its kind', async (t) => {
  t.equal(stateOfCursorProperty('daybook.filterTrial.ledger'), stateKinds.subscriptionStarts);
  t.equal(stateOfCursorProperty('daybook.letter:3:4#1:persistent://a/b/c.d'), stateKinds.moves);
  t.equal(stateOfCursorProperty('daybook.replicated.generation'), stateKinds.replicatedSubscriptions);
  t.equal(stateOfCursorProperty('daybook.unknown'), undefined);
  t.same(sideLogNames('a/b/persistent/$1', [stateKinds.compactedView, stateKinds.keyIndex]), [
    'a/b/compacted/$1=0',
    'a/b/compacted/$1=1',
    'a/b/index/$1',
  ]);
});

t.test('the disks are full before many keys have been stored → consuming frees the log, and the keys survive a crash', async (t) => {
  const world = new ClusterWorld();
  let owner = await world.broker('a:8080');
  const load = () => world.complete(owner.broker.topics.load(topicName('t'), { create: true }));
  const message = new MessageEncoder('p').encode({ sequenceId: 0n, publishTimeMs: 1, payload: Buffer.from('x') });
  const publishAll = async (topic) => {
    const { producer } = await world.producer(topic);
    for (let index = 0; index < 3000; index++) producer.publish(withIdempotencyDigest(message, idempotencyDigest(testCaller, `k${index}`)));
    await world.settle(500);
    producer.close();
  };
  const topic = await load();
  await world.complete(topic.createSubscription('s', 'earliest'));
  await publishAll(topic);
  t.equal(topic.log.entriesCount, 3000);
  world.setDisksFull(true);
  await world.complete(topic.storage.skip('s', 'all'));
  await world.settle(60_000);
  t.equal(topic.log.entriesCount, 0);
  owner.crash();
  world.setDisksFull(false);
  await world.settle(120_000);
  owner = await world.broker('b:8080');
  await publishAll(await load());
  t.equal((await load()).log.entriesCount, 0);
});
