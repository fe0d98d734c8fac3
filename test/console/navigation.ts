import { until } from '@daybook/runtime/testing';
import type { Test } from 'tap';
import { pathOf, type Stage } from './stage.ts';

/** Links, lists and the focus lead to what they name. */
export async function testNavigation(t: Test, stage: Stage): Promise<void> {
  const { page, dialog } = stage;
  const focusIsKept = () => until(() => page.evaluate('document.activeElement.id === "content"'), 'the focus on the content', 10_000);

  await t.test('a deleted namespace or tenant → leaves an open list, and its link selects no other', async (t) => {
    await stage.call('PUT', 'namespaces/public/gone');
    await stage.go('policies/public%2Fgone');
    await stage.see('messageTTL');
    await stage.call('DELETE', 'namespaces/public/gone');
    await stage.see('The namespace public/gone does not exist');
    const selector = page.locator('.title select');
    t.equal(await selector.inputValue(), '');
    t.notMatch(await page.locator('main').textContent(), 'messageTTL');
    t.notMatch(await selector.textContent(), 'public/gone');
    await stage.go('tenants/gone');
    await stage.see('The tenant gone does not exist');
    t.equal(await selector.inputValue(), '');
  });

  await t.test('a room without a stored topic → its members, with readable names on a phone', async (t) => {
    await stage.connect(t, `presence/${pathOf('lobby')}?state=${encodeURIComponent(JSON.stringify({ note: 'x'.repeat(200) }))}`);
    await page.setViewportSize({ width: 390, height: 800 });
    t.teardown(() => page.setViewportSize({ width: 1280, height: 720 }));
    await stage.openTopic('lobby');
    await page.getByRole('link', { name: 'Show the users who are present' }).press('Enter');
    await stage.see('1 user is present');
    t.equal(await page.getByRole('alert').count(), 0);
    t.ok(Number((await page.locator('td .name').boundingBox())?.width) > 150);
  });

  await t.test('a link to one of four subscriptions → that one is unfolded', async (t) => {
    await stage.subscribe('four', 'first', 'second', 'third', 'fourth');
    await stage.go('subscriptions?filter=four');
    await page.getByRole('link', { name: 'third' }).press('Enter');
    await page.locator('details').first().waitFor();
    t.same(await page.locator('details[open] summary .name').allTextContents(), ['third']);
  });

  await t.test('a grant on a missing topic → a note; Revoke and Move back → the focus stays in the content', async (t) => {
    await stage.go('permissions/public%2Fdefault');
    await stage.press('Grant');
    await dialog.getByLabel('Role').fill('ann');
    await dialog.locator('[name=topic]').fill('mistyped');
    await dialog.getByLabel('consume').check();
    await stage.submit('default/mistyped does not exist yet');
    await stage.press('Revoke');
    await stage.submit('Revoked the grant');
    await t.resolves(focusIsKept());
    await stage.subscribe('focus', 'billing');
    await stage.openTopic(await stage.deadLetters('focus', 1), 'messages');
    await page.locator('.preview').click();
    await stage.press('Move back');
    await stage.submit('Moved 1 message back');
    await t.resolves(focusIsKept());
  });

  await t.test('an invalid name → the refusal says what is valid', async (t) => {
    await stage.go('tenants/public');
    await stage.press('New namespace');
    await dialog.getByLabel('Name').fill('my shop');
    await stage.submit('name is not valid');
    t.match(await dialog.getByRole('alert').textContent(), 'only letters, digits and _ - = : .');
  });

  await t.test('a search that was typed but not submitted → the download says so, and has what the list shows', async (t) => {
    await stage.publish('searched', 3);
    await stage.openTopic('searched', 'messages');
    await page.getByRole('searchbox').fill('message 1');
    await stage.press('Download');
    t.match(await dialog.textContent(), /^Download messages.*unfiltered.*is not applied/s);
    await stage.press('Cancel');
    await stage.press('Search');
    await stage.see('1 match.');
    await stage.press('Download');
    t.notMatch(await dialog.textContent(), 'is not applied');
    await stage.submit('Downloaded 1 message.');
  });

  await t.test('offloaded messages → are listed', async (t) => {
    await stage.subscribe('cold', 's');
    await stage.publish('cold', 2);
    await stage.call('PUT', `${pathOf('cold')}/offload?keepBytes=0`, { ledgerId: Number.MAX_SAFE_INTEGER });
    await until(async () => (await stage.call<{ offloadedBytes: number }>('GET', `${pathOf('cold')}/offload`)).offloadedBytes > 0);
    await stage.call('PUT', `${pathOf('cold')}/unload`);
    await stage.openTopic('cold', 'messages');
    await stage.see('2 messages.');
    t.same(await page.locator('.preview').allTextContents(), ['message 1', 'message 0']);
  });
}
