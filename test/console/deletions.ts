import type { Test } from 'tap';
import { pathOf, type Stage } from './stage.ts';

/** Namespaces and tenants go only with what their dialog has shown. */
export async function testDeletions(t: Test, stage: Stage): Promise<void> {
  const confirm = (name: string) => stage.dialog.getByLabel('Type its name').fill(name);
  await stage.call('PUT', 'tenants/old', { allowedClusters: ['standalone'] });
  for (const name of ['a', 'b', 'c']) await stage.call('PUT', `namespaces/old/${name}`);

  await t.test('a namespace → its topics, messages and bytes are shown, and newer ones stop the deletion', async (t) => {
    await stage.call('PUT', `${pathOf('old/a/parts')}/partitions`, 3);
    await stage.call('PUT', `${pathOf('old/a/unused')}/partitions`, 2);
    await stage.call('PUT', 'non-persistent/old/a/live/partitions', 2);
    await stage.call('PUT', 'scalable/old/a/growing', {});
    for (const topic of ['old/a/parts', 'old/a/plain', 'old/a/growing']) {
      await stage.subscribe(topic, 's');
      await stage.publish(topic, 10);
    }
    await stage.go('tenants/old');
    await stage.press('Delete', stage.row('old/a'));
    await stage.see(/1 namespace with 5 topics, 30 unconsumed messages and [\d.]+ (Ki)?B of stored data/);
    await confirm('old/b');
    await stage.submit('Type old/a to confirm');
    await confirm('old/a');
    await stage.publish('old/a/new', 1);
    await stage.submit('old/a/new is newer than this dialog');
    await stage.call('DELETE', pathOf('old/a/new'));
    await stage.publish('old/a/plain', 1);
    await stage.submit('There are more messages now');
    t.equal(await stage.unconsumed('old/a/parts'), 10);
    await stage.submit('old/a is deleted');
    t.same(await stage.call('GET', 'namespaces/old'), ['old/b', 'old/c']);
  });

  await t.test('a tenant with a connected client → is deleted only by force, also while a program publishes', async (t) => {
    await stage.publish('old/b/first', 2);
    await stage.connect(t, `consumer/${pathOf('old/c/used')}/s`);
    await stage.press('Delete tenant');
    await stage.see('2 namespaces with 2 topics, 2 unconsumed messages');
    await confirm('old');
    await stage.submit('Clients are connected to persistent://old/c/used');
    t.equal(await stage.unconsumed('old/b/first'), 2);
    await stage.dialog.getByLabel('Force').check();
    let isPublishing = true;
    const publishing = (async () => {
      for (let index = 0; isPublishing; index++) await stage.publish(`old/b/t${index % 3}`, 1).catch(() => {});
    })();
    t.teardown(() => {
      isPublishing = false;
      return publishing;
    });
    await stage.submit('that this dialog does not show');
    const shown = stage.see(/Deleting: \d+ topics are left/);
    await stage.page.route('**/tenants/old?force=*', (route) => shown.then(() => route.continue()), { times: 1 });
    await stage.submit('old is deleted');
    await t.rejects(stage.call('GET', 'tenants/old'), /404/);
  });
}
