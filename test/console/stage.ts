import { frontEndUnderTest, rest, TestClient, type UnderTest, type UnderTestOptions } from '@daybook/broker/front-end/testing';
import { RealClock } from '@daybook/runtime/real';
import type { Locator, Page } from 'playwright-core';

interface Teardown {
  teardown(end: () => unknown): void;
}

export const namespacePath = 'namespaces/public/default';
export const pathOf = (topic: string): string => `persistent/${topic.includes('/') ? topic : `public/default/${topic}`}`;

/** A broker whose time can jump ahead, and a user who looks at its console. Topics are in `public/default` unless they say otherwise. */
export class Stage {
  readonly page: Page;
  readonly dialog: Locator;
  readonly under: UnderTest;
  readonly #time: { skippedMs: number };

  private constructor(page: Page, under: UnderTest, time: { skippedMs: number }) {
    this.page = page;
    page.setDefaultTimeout(30_000);
    this.dialog = page.locator('.dialog:visible');
    this.under = under;
    this.#time = time;
  }

  static async open(t: Teardown, page: Page, options: UnderTestOptions = {}): Promise<Stage> {
    const real = new RealClock();
    const time = { skippedMs: 0 };
    const clock = Object.assign(new RealClock(), { monoMs: () => real.monoMs() + time.skippedMs, wallMs: () => real.wallMs() + time.skippedMs });
    return new Stage(page, await frontEndUnderTest(t, { ...options, clock, brokerClock: clock }), time);
  }

  /** The same broker in another page. */
  on(page: Page): Stage {
    return new Stage(page, this.under, this.#time);
  }

  skip(ms: number): void {
    this.#time.skippedMs += ms;
  }

  /** A relative path is below `/admin/v2/`. Rejects with the status and text of a refusal. */
  async call<T = unknown>(method: string, path: string, body?: unknown): Promise<T> {
    const { status, text, json } = await rest(this.under.base, method, path.startsWith('/') ? path : `/admin/v2/${path}`, JSON.stringify(body));
    if (status >= 300) throw new Error(`${status} ${text}`);
    return json as T;
  }

  async subscribe(topic: string, ...names: string[]): Promise<void> {
    for (const name of names) await this.call('PUT', `${pathOf(topic)}/subscription/${name}`, 'earliest');
  }

  /** Returns the ids. */
  async publish(topic: string, count: number, fields: object = {}): Promise<string[]> {
    const messages = Array.from({ length: count }, (_, index) => ({ payload: `message ${index}`, key: `key ${index}`, ...fields }));
    const answer = await this.call<{ messagePublishResults: { messageId: string }[] }>('POST', `/topics/${pathOf(topic)}`, { messages });
    return answer.messagePublishResults.map(({ messageId }) => messageId);
  }

  /** Publishes dead letters of the subscription `billing` as Pulsar's clients do, and returns their topic. */
  async deadLetters(topic: string, count: number): Promise<string> {
    const properties = { REAL_TOPIC: pathOf(topic).replace('/', '://'), REAL_SUBSCRIPTION: 'billing', ORIGIN_MESSAGE_ID: '1:0:-1' };
    await this.publish(`${topic}-billing-DLQ`, count, { properties });
    return `${topic}-billing-DLQ`;
  }

  async unconsumed(topic: string): Promise<number> {
    return (await this.call<{ count: number }>('GET', `${pathOf(topic)}/unconsumed`)).count;
  }

  async connect(t: Teardown, path: string): Promise<TestClient> {
    const client = await TestClient.open(this.under.base, path);
    t.teardown(() => client.socket.terminate());
    return client;
  }

  /** Leaves any open dialog, and drops the page's toasts and cached data. */
  async go(path: string): Promise<void> {
    const url = `http://${this.under.base}/console#/${path}`;
    const isLoaded = this.page.url().startsWith(`http://${this.under.base}/`);
    await this.page.goto(url);
    if (isLoaded) await this.page.reload();
  }

  openTopic(topic: string, tab = 'subscriptions'): Promise<void> {
    return this.go(`topic/${encodeURIComponent(pathOf(topic).replace('/', '://'))}/${tab}`);
  }

  /** Uses the keyboard, which spares the wait for animation frames. */
  press(name: string, inside: Page | Locator = this.page): Promise<void> {
    return inside.getByRole('button', { name, exact: true }).first().press('Enter');
  }

  async see(text: string | RegExp, inside: Page | Locator = this.page): Promise<void> {
    try {
      await inside.getByText(text).first().waitFor();
    } catch {
      throw new Error(`The page lacks ${text}: ${(await this.page.locator('body').textContent())?.slice(-900)}`);
    }
  }

  /** Submits the open dialog, and waits for a text. */
  async submit(text: string | RegExp): Promise<void> {
    await this.dialog.locator('button[type=submit][aria-disabled=false]').press('Enter');
    await this.see(text);
  }

  row(text: string | RegExp): Locator {
    return this.page.locator('tr', { hasText: text });
  }

  problem(text: string): Locator {
    return this.page.locator('.problem-list > ol > li', { hasText: text });
  }

  /** Opens the dialog of a policy, and fills its fields by their names. */
  async change(policy: string, fields: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.press('Change', this.page.locator('tr', { has: this.page.getByText(policy, { exact: true }) }));
    for (const [name, text] of Object.entries(fields)) await this.dialog.locator(`[name=${name}]`).fill(text);
  }
}
