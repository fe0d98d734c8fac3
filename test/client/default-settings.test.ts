import { Client } from '@daybook/client';
import { below } from '@daybook/runtime';
import { SimRandom } from '@daybook/runtime/sim';
import { until } from '@daybook/runtime/testing';
import { startDaybook } from 'daybook/testing';
import t from 'tap';
import { topics } from './two-brokers.ts';

/*
 * A model of the default settings. After any requests that do not ask to discard, restarts and passing days, each subscription
 * gets every confirmed message that is due to it, and each reader gets every message or a gap event. The model shares no code
 * with the broker's deletion rules. DEFAULTS_RUNS sets the number of runs for each shape.
 */

const seed = Number(process.env.TEST_SEED ?? 1);
const runsCount = Number(process.env.DEFAULTS_RUNS ?? 2);
const stepsCount = 40;
const path = `${topics}/t`;
const scalable = 'scalable/public/default/t';
const keys = ['a', 'b', 'c'];

class Run {
  /** Each confirmed message, with the day until which it has to be stored. */
  messages = [];
  /** By name: the texts that a subscription has yet to acknowledge. */
  due = new Map();
  day = 0;
  steps = [];
  growthsCount = 0;
  /** A reader that resumes from the id that it has saved. Only a plain topic has one id for that. */
  reader = { id: undefined, readCount: 0 };
  gapsCount = 0;

  constructor(daybook, shape, random) {
    this.client = new Client({ url: daybook.url, onConnection: ({ kind }) => kind === 'gap' && this.gapsCount++ });
    Object.assign(this, { daybook, shape, random, admin: this.client.admin });
  }

  pick(items) {
    return items[below(this.random, items.length)];
  }

  check(isRight, violation) {
    if (!isRight) throw new Error(`${violation}, after: ${this.steps.join(', ')}`);
  }

  /** A careless request may be refused, or be carried out without a loss. */
  attempt(method, target, body) {
    const unlessRefused = (error) => ([400, 405, 409, 412].includes(error.status) ? undefined : Promise.reject(error));
    return this.admin.call(method, `/admin/v2/${target}`, body).catch(unlessRefused);
  }

  async publish() {
    const producer = this.client.producer('t');
    for (let left = 1 + below(this.random, 4); left > 0; left--) {
      const text = `m${this.messages.length}`;
      const key = this.pick(keys);
      await producer.send(text, { key });
      this.messages.push({ text, keptUntil: Number.POSITIVE_INFINITY });
      for (const texts of this.due.values()) texts.add(text);
    }
    await producer.close();
  }

  async subscribe() {
    const name = `s${this.due.size}`;
    if (this.random.chance(0.5)) await this.admin.put(`${path}/subscription/${name}`);
    else await this.connected(name, {}, () => {});
    this.due.set(name, new Set(this.due.size === 0 ? this.messages.map(({ text }) => text) : []));
  }

  async connected(name, options, work) {
    const consumer = this.client.consumer('t', name, { type: 'Shared', ...options });
    await consumer
      .ready()
      .then(() => work(consumer))
      .finally(() => consumer.close());
  }

  /** Receives the whole backlog, and acknowledges each message with this chance. */
  consume(name, share = 0.7) {
    const due = this.due.get(name);
    return this.connected(name, { filter: '' }, async (consumer) => {
      for (const awaited = new Set(due); awaited.size > 0;) {
        const message = await consumer.receive({ timeoutMs: 10_000 });
        this.check(message !== undefined, `${name} never got ${[...awaited]}`);
        if (!awaited.delete(message.text) || !this.random.chance(share)) continue;
        message.ack();
        due.delete(message.text);
      }
    });
  }

  async read() {
    const { reader, messages } = this;
    const gapsBefore = this.gapsCount;
    const resumed = this.client.reader('t', { startAfter: reader.id ?? 'earliest' });
    await resumed.ready();
    await this.publish();
    while (reader.readCount < messages.length) {
      const message = await resumed.receive({ timeoutMs: 10_000 });
      const isNext = message?.text === messages[reader.readCount].text;
      this.check(message && (isNext || reader.id === undefined || this.gapsCount > gapsBefore), 'the reader skipped messages without a gap event');
      Object.assign(reader, { id: message.id, readCount: Number(message.text.slice(1)) + 1 });
    }
    await resumed.close();
  }

  async checkStored() {
    const awaited = new Set(this.messages.flatMap(({ text, keptUntil }) => (this.day < keptUntil ? text : [])));
    const reader = this.client.reader('t', { startAfter: 'earliest' });
    while (awaited.size > 0) {
      const message = await reader.receive({ timeoutMs: 10_000 });
      this.check(message !== undefined, `${[...awaited]} cannot be read any more`);
      awaited.delete(message.text);
    }
    await reader.close();
  }

  async grow() {
    if (this.shape === 'partitioned') await this.admin.post(`${path}/partitions`, 3 + this.growthsCount++);
    if (this.shape === 'scalable') await this.attempt('POST', `${scalable}/split/${this.growthsCount++}`);
  }

  /** The first call may still take a connection to the stopped broker. */
  async restart() {
    await this.daybook.restart();
    await until(() => this.admin.get('clusters').catch(() => false));
  }

  async passDays() {
    for (const message of this.messages) {
      const isConsumed = this.due.size > 0 && ![...this.due.values()].some((texts) => texts.has(message.text));
      if (isConsumed) message.keptUntil = Math.min(message.keptUntil, this.day + 7);
    }
    const days = this.pick([1, 3, 6, 9]);
    this.day += days;
    await this.daybook.advance(`${days} days`);
  }

  actions() {
    const name = this.pick([...this.due.keys()]);
    const subscription = `${path}/subscription/${name}`;
    const isUnconsumed = this.due.size === 0 || [...this.due.values()].some(({ size }) => size > 0);
    return {
      publish: () => this.publish(),
      'publish again': () => this.publish(),
      subscribe: () => this.due.size < 3 && this.subscribe(),
      grow: () => this.grow(),
      days: () => this.passDays(),
      restart: () => this.restart(),
      'unload and trim': () => this.attempt('PUT', `${path}/unload`).then(() => this.attempt('POST', `${path}/trim`)),
      'check the log': () => this.checkStored(),
      'backlog quota': () => this.admin.post('namespaces/public/default/backlogQuota', { limitSize: 2 ** 32, policy: 'producer_exception' }),
      'misspelt guard': () => isUnconsumed && this.attempt('DELETE', `${path}?incarnationId=0`),
      'empty retention': () => this.attempt('POST', `${path}/retention`, {}),
      ...(this.shape === 'plain' ? { read: () => this.read() } : { 'delete a partition': () => this.attempt('DELETE', `${path}-partition-0`) }),
      ...(name && {
        consume: () => this.consume(name),
        'consume all': () => this.consume(name, 1),
        'replay from the future': () => this.attempt('POST', `${subscription}/replay?timestamp=${Date.now() + 1e12}`),
        'foreign id': () => this.attempt('POST', `${subscription}/resetcursor`, { ledgerId: 999_999, entryId: 3 }),
        'misspelt filter': () => this.connected(name, { filter: "kye = 'a'" }, () => {}).catch(({ code }) => this.check(code === 'REFUSED', code)),
      }),
    };
  }

  async run() {
    if (this.shape === 'partitioned') await this.admin.put(`${path}/partitions`, 2);
    if (this.shape === 'scalable') await this.admin.put(`${scalable}?numInitialSegments=1`);
    await this.publish();
    while (this.steps.length < stepsCount) {
      const [name, act] = this.pick(Object.entries(this.actions()));
      this.steps.push(name);
      await act();
    }
    await this.checkStored();
    if (this.due.size === 0) await this.subscribe();
    for (const name of this.due.keys()) await this.consume(name, 1);
  }
}

t.setTimeout(runsCount * 300_000);
for (const shape of ['plain', 'partitioned', 'scalable']) {
  for (let index = 0; index < runsCount; index++) {
    t.test(`default settings, a ${shape} topic, seed ${seed}, run ${index} → no confirmed message is lost`, async (t) => {
      const daybook = await startDaybook({ memory: true });
      const run = new Run(daybook, shape, new SimRandom(`${seed} ${shape} ${index}`));
      t.teardown(() => run.client.close({ timeoutMs: 100 }).then(() => daybook.close()));
      await t.resolves(run.run());
    });
  }
}
