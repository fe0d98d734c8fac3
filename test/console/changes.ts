import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { until } from '@daybook/runtime/testing';
import type { Test } from 'tap';
import { pathOf, type Stage } from './stage.ts';

const daybook = fileURLToPath(new URL('../../packages/cli/bin/daybook.js', import.meta.url));

/** A change discards nothing unasked, and reports what has happened. */
export async function testChanges(t: Test, stage: Stage): Promise<void> {
  const { dialog } = stage;

  await t.test('more dead letters arrive while Discard is open → it asks again', async (t) => {
    const letters = await stage.deadLetters('failing', 2);
    await stage.go('overview');
    await stage.press('Discard', stage.problem(letters));
    await stage.see('It has 2 unconsumed messages');
    await stage.deadLetters('failing', 40);
    await stage.submit('There are more messages now');
    t.equal(await stage.unconsumed(letters), 42);
    await stage.submit('Done.');
    t.equal(await stage.unconsumed(letters), 0);
  });

  await t.test('a redrive for a deleted subscription → what was skipped, and why', async (t) => {
    await stage.subscribe('orphaned', 'other');
    const letters = await stage.deadLetters('orphaned', 4);
    await stage.go('overview');
    await stage.press('Redrive', stage.problem(letters));
    await stage.submit(/0 moved, 4 skipped.*billing no longer exists/);
    t.equal(await stage.unconsumed(letters), 4);
  });

  await t.test("a replay from another topic's older id → refused", async (t) => {
    const [foreign = ''] = await stage.publish('elder', 1);
    await stage.subscribe('younger', 's');
    await stage.publish('younger', 3);
    await stage.call('POST', `${pathOf('younger')}/subscription/s/skip_all`);
    await stage.openTopic('younger');
    await stage.press('Replay');
    await dialog.getByLabel('From').selectOption('message');
    await dialog.locator('[name=position]').fill(foreign);
    await stage.submit('does not belong to');
    t.equal(await stage.unconsumed('younger'), 0);
  });

  await t.test('a delayed message for `daybook consume` on an Exclusive subscription → the command receives it', async (t) => {
    await stage.subscribe('later', 's');
    const options = ['--url', `http://${stage.under.base}`, '--subscription', 's', '--count', '1'];
    const consuming = promisify(execFile)(process.execPath, [daybook, 'consume', 'later', ...options], { timeout: 60_000 });
    await stage.openTopic('later');
    await stage.press('Publish');
    await dialog.locator('[name=payload]').fill('in a second');
    await dialog.locator('[name=delay]').fill('1');
    await until(async () => JSON.stringify(await stage.call('GET', `${pathOf('later')}/stats`)).includes('Exclusive'));
    await stage.submit('Stored as');
    t.equal((await consuming).stdout, 'in a second\n');
  });

  await t.test('a new topic with a draft → both outlast the deletion of inactive topics', async (t) => {
    await stage.call('PUT', 'namespaces/public/brief');
    await stage.call('POST', 'namespaces/public/brief/inactiveTopicPolicies', { deleteWhileInactive: true, maxInactiveDurationSeconds: 0 });
    await stage.go('topics');
    await stage.press('New topic');
    await dialog.getByLabel('Name').fill('public/brief/named');
    await stage.submit('Created');
    await stage.press('Publish');
    await dialog.locator('[name=payload]').fill('draft');
    (await stage.connect(t, `producer/${pathOf('public/brief/automatic')}`)).socket.close();
    await until(async () => !(await stage.call<string[]>('GET', 'persistent/public/brief')).join().includes('automatic'));
    await stage.submit('Stored as');
    t.equal(await stage.unconsumed('public/brief/named'), 1);
  });
}
