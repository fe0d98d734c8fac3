import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import type { Test } from 'tap';
import { pathOf, type Stage } from './stage.ts';

/** Numbers are exact, and cover all partitions. */
export async function testCounts(t: Test, stage: Stage): Promise<void> {
  const { page } = stage;
  const client = new Client(`http://${stage.under.base}`);
  t.teardown(() => client.close());

  await t.test("a redrive for one subscription → another's backlog stays as it was", async (t) => {
    await stage.subscribe('redriven', 'billing', 'offline');
    await stage.publish('redriven', 500);
    await stage.openTopic(await stage.deadLetters('redriven', 250));
    await stage.press('Move all back');
    await stage.submit('Moved 250 messages back');
    await stage.openTopic('redriven');
    await stage.see('750 backlog', page.locator('details', { hasText: 'billing' }));
    await stage.see('500 backlog', page.locator('details', { hasText: 'offline' }));
    await stage.call('PUT', `${pathOf('redriven')}/unload`);
    await stage.go('subscriptions?filter=offline');
    t.equal(await stage.row('redriven').locator('td').nth(1).textContent(), '500');
  });

  await t.test('4 of a batch of 10 are acknowledged → the first is kept for the others', async (t) => {
    await stage.subscribe('batched', 's');
    await client.producer('batched').sendAll(Array.from({ length: 10 }, (_, index) => `part ${index}`));
    const consumer = await stage.connect(t, `consumer/${pathOf('batched')}/s?subscriptionType=Shared`);
    for (const { messageId } of (await consumer.take(10)).slice(0, 4)) consumer.send({ messageId });
    await until(async () => JSON.stringify(await stage.call('GET', `${pathOf('batched')}/stats`)).includes('"backlogMessages":6'));
    await stage.openTopic('batched', 'messages');
    await page.getByText('part 0').click();
    await stage.see('It is acknowledged by s, but others of its batch are unacknowledged');
    t.notMatch(await page.locator('.why-kept').textContent(), 'in the backlog');
    await page.getByText('part 4').click();
    await stage.see('It is in the backlog of s');
  });

  await t.test('Clear backlog of 123,456 → the exact count', async (t) => {
    await stage.subscribe('large', 's');
    await page.route('**/large/stats*', async (route) => {
      const stats = (await (await route.fetch()).json()) as { subscriptions: { s: { backlogMessages: number } } };
      stats.subscriptions.s.backlogMessages = 123_456;
      await route.fulfill({ json: stats });
    });
    t.teardown(() => page.unrouteAll({ behavior: 'ignoreErrors' }));
    await stage.openTopic('large');
    await stage.press('Clear backlog');
    t.match(await stage.dialog.getByText('will be marked').textContent(), /^123,456 messages/);
  });

  await t.test('a stalled consumer on three partitions → all its messages are counted', async (t) => {
    await stage.call('PUT', `${pathOf('stalled')}/partitions`, 3);
    await stage.subscribe('stalled', 's');
    await stage.publish('stalled', 50);
    await (await stage.connect(t, `consumer/${pathOf('stalled')}/s?subscriptionType=Shared`)).take(50);
    await stage.openTopic('stalled');
    await stage.see('All 50 unacknowledged messages');
    // A stall counts from when it was first seen.
    await stage.call('GET', 'broker-stats/cluster/problems');
    stage.skip(240_000);
    await stage.go('overview');
    t.match(await stage.problem('default/stalled is stalled').textContent(), 'all 50 unacknowledged messages');
  });
}
