import { type ProblemReport, problemsPath } from '../../../common/contract/diagnosis.ts';
import { rest, TestClient } from '../../../front-ends/shared/testing/front-end-under-test.ts';

/** Plants problems in `shop/live` through a broker's public interfaces. */
export class Troubles {
  readonly #base: string;
  readonly #headers: Record<string, string>;
  readonly #clients: TestClient[] = [];

  constructor(t: { teardown(end: () => unknown): void }, base: string, headers: Record<string, string> = {}) {
    this.#base = base;
    this.#headers = headers;
    t.teardown(() => this.disconnect());
  }

  disconnect(): void {
    for (const { socket } of this.#clients.splice(0)) socket.terminate();
  }

  /** A relative path is below `/admin/v2/`. */
  async call<T = unknown>(method: string, path: string, body?: unknown): Promise<T> {
    const url = path.startsWith('/') ? path : `/admin/v2/${path}`;
    const { status, text, json } = await rest(this.#base, method, url, body === undefined ? undefined : JSON.stringify(body), {
      headers: this.#headers,
    });
    if (status >= 300) throw new Error(`${method} ${path} → ${status} ${text}`);
    return json as T;
  }

  report(query = '?minAgeSeconds=0'): Promise<ProblemReport> {
    return this.call('GET', problemsPath + query);
  }

  async createNamespace(): Promise<void> {
    await this.call('PUT', 'tenants/shop', { adminRoles: ['shopkeeper'], allowedClusters: ['standalone'] });
    await this.call('PUT', 'namespaces/shop/live');
  }

  async open(path: string): Promise<TestClient> {
    const client = await TestClient.open(this.#base, path, this.#headers);
    this.#clients.push(client);
    return client;
  }

  async publish(topic: string, count: number, fields: object = {}): Promise<void> {
    const producer = await this.open(`producer/persistent/shop/live/${topic}`);
    for (let index = 0; index < count; index++) producer.send({ payload: Buffer.alloc(100).toString('base64'), key: `k${index}`, ...fields });
    await producer.take(count);
    producer.socket.close();
    await producer.end();
  }

  async backlog(topic: string, subscription: string, count: number): Promise<void> {
    await this.call('PUT', `persistent/shop/live/${topic}/subscription/${encodeURIComponent(subscription)}`, 'earliest');
    await this.publish(topic, count);
  }

  /** A consumer that acknowledges nothing. */
  async stall(topic: string, subscription: string, count: number): Promise<void> {
    await this.backlog(topic, subscription, count);
    await (await this.open(`consumer/persistent/shop/live/${topic}/${subscription}?subscriptionType=Shared`)).take(count);
  }

  /** In `TOPIC-billing-DLQ`. */
  async deadLetters(topic: string, count: number): Promise<void> {
    await this.call('PUT', `persistent/shop/live/${topic}`);
    await this.publish(`${topic}-billing-DLQ`, count, { properties: { REAL_TOPIC: `persistent://shop/live/${topic}` } });
  }

  /** Returns the transaction's id. */
  async openTransaction(topic: string): Promise<string> {
    const socket = await this.open('transactions');
    socket.send({ type: 'begin', timeoutMs: 3_600_000 });
    const txnId = String((await socket.take(1))[0]?.txnId);
    await this.publish(topic, 1, { txnId });
    return txnId;
  }

  async exceedBacklogQuota(topic: string): Promise<void> {
    await this.backlog(topic, 'slow', 20);
    await this.call('POST', `persistent/shop/live/${topic}/backlogQuota`, { limitSize: 100, limitTime: -1, policy: 'producer_exception' });
  }
}
