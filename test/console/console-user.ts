import { tokenOf } from '@daybook/broker/front-end/testing';
import type { Browser, Locator, Page } from 'playwright-core';
import { look } from './browser.ts';

export interface ConsoleUser {
  readonly page: Page;
  readonly dialog: Locator;
  go(path: string): Promise<void>;
  /** Opens a topic of `acme/shop`. */
  open(topic: string, tab?: string): Promise<void>;
  press(name: string, inside?: Page | Locator): Promise<void>;
  see(text: string | RegExp): Promise<void>;
  /** Submits the open dialog, and waits for a text. */
  submit(text: string | RegExp): Promise<void>;
  row(text: string | RegExp): Locator;
}

/** A tab of its own, signed in unless the role is undefined. */
export async function consoleUser(
  t: { teardown(end: () => unknown): void },
  browser: Browser,
  { base, role, layout }: { base: string; role: string | undefined; layout?: Parameters<Browser['newContext']>[0] },
): Promise<ConsoleUser> {
  const { page } = await look(t, browser, layout);
  if (role !== undefined) await page.context().addInitScript(`sessionStorage.setItem('daybook.token', '${await tokenOf(role)}')`);
  const dialog = page.locator('.dialog:visible');
  const go = async (path: string): Promise<void> => void (await page.goto(`http://${base}/console#/${path}`));
  const see = async (text: string | RegExp): Promise<void> => {
    await page
      .getByText(text)
      .first()
      .waitFor({ timeout: 30_000 })
      .catch(async () => {
        throw new Error(`The page lacks ${text}: ${(await page.locator('body').textContent())?.slice(-700)}`);
      });
  };
  return {
    page,
    dialog,
    go,
    see,
    open: (topic, tab = 'subscriptions') => go(`topic/${encodeURIComponent(`persistent://acme/shop/${topic}`)}/${tab}`),
    press: (name, inside = page) => inside.getByRole('button', { name, exact: true }).first().click(),
    submit: async (text) => {
      await dialog.locator('button[type=submit]').click();
      await see(text);
    },
    row: (text) => page.getByRole('row').filter({ hasText: text }),
  };
}
