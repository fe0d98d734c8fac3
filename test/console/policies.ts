import type { Test } from 'tap';
import { namespacePath, pathOf, Stage } from './stage.ts';

const quorums = (ensemble: number, write: number, ack: number): Record<string, string> => ({
  bookkeeperEnsemble: `${ensemble}`,
  bookkeeperWriteQuorum: `${write}`,
  bookkeeperAckQuorum: `${ack}`,
});

/** What the console calls "in effect" is in effect. */
export async function testPolicies(t: Test, stage: Stage): Promise<void> {
  const { page, dialog } = stage;
  const ruled = 'namespaces/public/ruled';
  await stage.call('PUT', ruled);

  await t.test('a persistence or groups with too few bookies → refused', async (t) => {
    await stage.go('policies/public%2Fruled');
    await stage.change('persistence', quorums(5, 5, 5));
    await stage.submit('needs 5 bookies, and the cluster has 3');
    await stage.press('Cancel');
    t.notOk(await stage.call('GET', `${ruled}/persistence`));
    await t.rejects(stage.call('PUT', 'namespaces/public/wide', { persistence: quorums(5, 5, 5) }), /412.*needs 5 bookies/);
    await stage.change('persistence/bookieAffinity', { bookkeeperAffinityGroupPrimary: 'nowhere' });
    await stage.submit('the groups nowhere have 0');
    await stage.press('Cancel');
    t.notOk(await stage.call('GET', `${ruled}/persistence/bookieAffinity`));
  });

  await t.test('a retention → is validated before the question about data loss', async (t) => {
    await stage.change('retention', { retentionTimeInMinutes: 'abc' });
    await stage.submit('retentionTimeInMinutes must be a whole number');
    await dialog.locator('[name=retentionTimeInMinutes]').fill('0');
    await stage.submit('Set both limits to 0');
    await dialog.locator('[name=retentionTimeInMinutes]').fill('060');
    await stage.submit('This deletes');
    await stage.submit('retention is saved and in effect');
    t.strictSame(await stage.call('GET', `${ruled}/retention`), { retentionTimeInMinutes: 60, retentionSizeInMB: 1024 });
  });

  await t.test('a backlog quota above the retention → refused, in a dialog that a phone shows without JSON', async (t) => {
    await page.setViewportSize({ width: 390, height: 800 });
    t.teardown(() => page.setViewportSize({ width: 1280, height: 720 }));
    await stage.change('backlogQuotaMap', { limitTime: '7200' });
    t.match(await dialog.locator('.facts').textContent(), /^[^{"]*no limit[^{"]*$/);
    await stage.submit('Backlog Quota exceeds configured retention');
    await stage.press('Cancel');
    await stage.subscribe('kept', 's');
    await stage.call('POST', `${pathOf('kept')}/retention`, { retentionTimeInMinutes: 1, retentionSizeInMB: 1 });
    const quotas = { message_age: { limitTime: 7200, policy: 'producer_exception' } };
    await t.rejects(stage.call('POST', `${pathOf('kept')}/backlogQuotaMap`, quotas), /412/);
  });

  await t.test('autoTopicCreation off, then on and non-partitioned → both are saved', async (t) => {
    for (const isAllowed of [false, true]) {
      await stage.change('autoTopicCreation');
      await dialog.getByLabel('allowAutoTopicCreation').selectOption(String(isAllowed));
      await stage.submit('autoTopicCreation is saved');
      await dialog.waitFor({ state: 'hidden' });
      t.has(await stage.call('GET', `${ruled}/autoTopicCreation`), { allowAutoTopicCreation: isAllowed, topicType: 'non-partitioned' });
    }
  });

  await t.test('a dead-letter topic → shows no inherited TTL, and asks before one of its own', async (t) => {
    await stage.call('POST', `${ruled}/messageTTL`, 3);
    const letters = await stage.deadLetters('public/ruled/orders', 2);
    await stage.openTopic(letters, 'policies');
    t.match(await stage.row('dead letters do not inherit it').textContent(), /^messageTTLnot set/);
    t.notOk(await stage.call('GET', `${pathOf(letters)}/messageTTL?applied=true`));
    await stage.change('messageTTL', { value: '30' });
    await stage.submit('This discards unconsumed messages');
    t.equal(await stage.unconsumed(letters), 2);
    await stage.call('DELETE', pathOf(letters));
  });

  await t.test("a partition's own TTL → is shown, is replaced only after a question, and can be unset", async (t) => {
    const ttlOf = (partition: number) => stage.call('GET', `${pathOf(`split-partition-${partition}`)}/messageTTL`);
    const setOwn = () => stage.call('POST', `${pathOf('split-partition-1')}/messageTTL`, 77);
    const unset = async (text: string): Promise<void> => {
      await stage.change('messageTTL');
      await dialog.getByLabel('Unset here').check();
      await stage.submit(text);
    };
    await stage.call('PUT', `${pathOf('split')}/partitions`, 2);
    await stage.subscribe('split', 's');
    await setOwn();
    await stage.openTopic('split', 'policies');
    t.match(await stage.row('messageTTL').textContent(), 'partition 1 77');
    await unset('replaces the own value of partition 1');
    t.equal(await ttlOf(1), 77);
    await stage.submit('messageTTL is unset.');
    t.notOk(await ttlOf(1));
    await stage.call('POST', `${pathOf('split')}/messageTTL`, 900);
    await setOwn();
    await stage.openTopic('split-partition-1', 'policies');
    await unset('has the value of its topic');
    t.same([await ttlOf(0), await ttlOf(1)], [900, 900]);
  });

  await t.test('a global policy → is shown as such, and a local one overrides it', async (t) => {
    await stage.call('POST', `${pathOf('kept')}/maxProducers?isGlobal=true`, 5);
    await stage.openTopic('kept', 'policies');
    t.match(await stage.row('this topic, global').textContent(), /^maxProducers5/);
    t.match(await stage.row('schemaCompatibilityStrategy').textContent(), 'FULL');
    await stage.change('maxProducers', { value: '7' });
    await stage.submit('maxProducers is saved and in effect');
    t.equal(await stage.call('GET', `${pathOf('kept')}/maxProducers?applied=true`), 7);
    t.equal(await stage.call('GET', `${pathOf('kept')}/maxProducers?isGlobal=true`), 5);
  });

  await t.test('a standalone without tiered storage → persistence and offloading are stored only', async (t) => {
    const standalone = await Stage.open(t, page, { hasOneBookie: true });
    await standalone.go('policies');
    await standalone.change('persistence', quorums(5, 3, 2));
    await standalone.submit('persistence is saved, and has no effect: a standalone has one bookie');
    t.match(await standalone.row(/^persistencestored/).textContent(), 'stored only');
    t.match(await standalone.row('offloadThresholdInSeconds').first().textContent(), 'stored only, no effect: the broker has no tiered storage');
    t.has(await standalone.call('GET', `${namespacePath}/persistence`), { bookkeeperEnsemble: 5 });
  });
}
