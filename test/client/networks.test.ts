// Level: integration, own-process

import type { ClientOptions, ConnectionEvent, Reader } from '@daybook/client';
import t, { type Test } from 'tap';
import { SimulatedPage } from './simulated-page.ts';

const minuteMs = 60_000;
const nothingLeft = { timers: 0, sockets: 0, listeners: 0 };
const never = () => new Promise<string>(() => {});

t.setTimeout(300_000);

function worldOf(page: SimulatedPage) {
  const events: ConnectionEvent[] = [];
  /** `faults` replace the next calls of the token function. */
  const user = { name: 'ann', keys: ['a'], callsCount: 0, faults: [] as (() => string | Promise<string>)[] };
  const token = () => {
    user.callsCount++;
    return user.faults.shift()?.() ?? page.token(user.name, user.keys);
  };
  const clientOf = (more: Partial<ClientOptions> = {}) => page.client({ token, onConnection: (event) => events.push(event), ...more });
  const count = (wanted: string) => events.filter(({ kind }) => kind === wanted).length;
  return { page, user, events, clientOf, count };
}

async function played<T>(seed: number, play: (world: ReturnType<typeof worldOf>) => Promise<T>): Promise<T> {
  const page = await SimulatedPage.open(seed);
  return play(worldOf(page)).finally(() => page.close());
}

function scenario(name: string, play: (world: ReturnType<typeof worldOf>) => Promise<unknown>, expected: unknown): void {
  t.test(name, async (t: Test) => {
    t.same(await played(1, play), expected);
  });
}

function collect(reader: Reader): string[] {
  const texts: string[] = [];
  void (async () => {
    for await (const { text } of reader) texts.push(text);
  })();
  return texts;
}

const tokenFaults = (page: SimulatedPage) => ({
  throws: () => Promise.reject(new Error('offline')),
  hangs: never,
  'returns a page': () => '<html>\n502</html>',
  'returns a line': () => 'Bad Gateway',
  'returns an expired token': () => page.token('ann', ['a'], -1),
});

for (const fault of Object.keys(tokenFaults(undefined)))
  scenario(
    `a token function that ${fault}, at the first connection, a renewal and a reconnect → only the cut is a loss`,
    async ({ page, user, clientOf, count }) => {
      const fail = () => user.faults.push(tokenFaults(page)[fault]);
      fail();
      const reader = clientOf().reader('t');
      let isAttached = false;
      void reader.then(() => {
        isAttached = true;
      });
      const texts = collect(reader);
      await page.run(15_000);
      fail();
      await page.run(20 * minuteMs);
      fail();
      page.cut();
      page.publish('a', 'x');
      await page.run(15_000);
      return { isAttached, texts, losses: count('lost'), unused: user.faults.length };
    },
    { isAttached: true, texts: ['x'], losses: 1, unused: 0 },
  );

scenario(
  'a token function that always takes 25 s → connects',
  async ({ page, clientOf, count }) => {
    clientOf({ token: () => new Promise((resolve) => page.after(25_000, () => resolve(page.token('ann', ['a'])))) }).reader('t');
    await page.run(2 * minuteMs);
    return count('connected');
  },
  1,
);

for (const clockErrorMs of [-3 * 60 * minuteMs, -4 * minuteMs, 14.99 * minuteMs, 3 * 60 * minuteMs])
  scenario(
    `a device clock that is off by ${clockErrorMs} ms → a renewal every 12 minutes, and no loss`,
    async ({ page, user, clientOf, count }) => {
      page.setClockError(clockErrorMs);
      clientOf().reader('t');
      await page.run(40 * minuteMs);
      return [user.callsCount, count('lost')];
    },
    [4, 0],
  );

scenario(
  'a broker that does not tell its time → renewals by the device clock',
  async ({ page, user, clientOf, count }) => {
    page.hidesBrokerTime = true;
    clientOf().reader('t');
    await page.run(40 * minuteMs);
    return [user.callsCount, count('lost')];
  },
  [4, 0],
);

scenario(
  'a freeze at any moment around a ping, and a hidden tab → no loss',
  async ({ page, clientOf, count }) => {
    page.link.latencyMs = 400;
    clientOf().reader('t');
    for (let afterMs = 9_000; afterMs < 16_000; afterMs += 100) {
      await page.run(afterMs);
      page.freeze(20_000);
      await page.run(20_000);
    }
    page.device.isHidden = true;
    await page.run(60 * minuteMs);
    return count('lost');
  },
  0,
);

scenario(
  'a network that falls silent → noticed within 15 s, or 5 s after the page hears of a change; one that is back → used at once',
  async ({ page, clientOf, count }) => {
    clientOf().reader('t');
    const silence = async (event?: string) => {
      await page.run(6 * minuteMs);
      const before = count('lost');
      page.silence();
      if (event !== undefined) page.tell(event);
      return await page.run(minuteMs, () => count('lost') > before);
    };
    const noticed = [(await silence()) <= 15_000, (await silence('online')) <= 5_000, (await silence('visibilitychange')) <= 5_000];
    page.link.reach = 'refusing';
    await page.run(10 * minuteMs);
    const failures = count('failed');
    await page.run(minuteMs, () => count('failed') > failures);
    page.link.reach = 'up';
    page.tell('online');
    return [...noticed, (await page.run(minuteMs, () => count('connected') === 4)) < 100];
  },
  [true, true, true, true],
);

scenario(
  'a link so slow that a handshake takes 7 s, and a message that takes 40 s each way with no sign of life → it gets through',
  async ({ page, clientOf }) => {
    Object.assign(page.link, { latencyMs: 3_500, bytesPerSecond: 10_000 });
    const client = clientOf({ connectTimeoutMs: minuteMs, timeoutMs: 10 * minuteMs });
    const texts = collect(client.reader('t', { startAfter: 'earliest' }));
    void client.producer('t').send('x'.repeat(400_000), { key: 'a' });
    await page.run(10 * minuteMs);
    return texts.map(({ length }) => length);
  },
  [400_000],
);

scenario(
  'a channel opens behind a download of 30 s → it waits, and nothing fails',
  async ({ page, clientOf, count }) => {
    page.link.bytesPerSecond = 50_000;
    for (let i = 0; i < 150; i++) page.publish('a', 'x'.repeat(10_000));
    await page.run(1000);
    const client = clientOf();
    client.reader('t', { startAfter: 'earliest' });
    await page.run(1000);
    client.producer('t');
    await page.run(minuteMs);
    return [count('connected'), count('failed'), count('lost')];
  },
  [2, 0, 0],
);

scenario(
  '60 handles → one token request and one exchange, at the start and after an outage',
  async ({ page, user, clientOf, count }) => {
    const client = clientOf();
    for (let i = 0; i < 60; i++) client[i % 2 === 0 ? 'reader' : 'producer'](`t${i}`);
    const opensOf = () => {
      const times = page.opensAtMs.splice(0);
      return [times.length, times.at(-1) - times[0] < page.link.latencyMs, user.callsCount, page.device.leftovers.sockets];
    };
    await page.run(5000);
    const first = opensOf();
    page.link.reach = 'refusing';
    page.cut();
    await page.run(5000);
    page.link.reach = 'up';
    await page.run(2200);
    return [first, opensOf(), count('connected')];
  },
  [[60, true, 1, 1], [60, true, 2, 1], 120],
);

for (const outageMs of [0, 3_000, 30_000])
  scenario(
    `all clients lose their broker for ${outageMs} ms → they return spread out, within 2.2 s`,
    async ({ page, clientOf, count }) => {
      page.spreadMs = 1000;
      for (let i = 0; i < 100; i++) clientOf().reader('t');
      await page.run(2000);
      page.opensAtMs.length = 0;
      page.link.reach = 'refusing';
      page.cut();
      await page.run(outageMs);
      page.link.reach = 'up';
      await page.run(2200);
      const times = page.opensAtMs;
      return [count('connected'), times.length, times.every((atMs, at) => at < 25 || atMs - times[at - 25] > 100)];
    },
    [200, 100, true],
  );

t.test('a handle is closed at any moment while it connects → no event afterwards, and nothing is left', async (t) => {
  for (const reach of ['up', 'refusing', 'swallowing'] as const)
    for (const afterMs of [0, 5, 15, 35, 55, 75, 95, 200, 6000]) {
      const outcome = await played(afterMs, async ({ page, events, clientOf }) => {
        page.link.reach = reach;
        const client = clientOf({ token: () => new Promise((resolve) => page.after(10, () => resolve(page.token('ann', ['a'])))) });
        const handles = [client.reader('t'), client.producer('t'), client.tableView('t')];
        if (afterMs > 0) await page.run(afterMs);
        let closedCount = 0;
        for (const handle of handles) void handle.close().then(() => closedCount++);
        await page.run(0);
        events.length = 0;
        await page.run(100);
        return [closedCount, events, page.device.leftovers];
      });
      t.same(outcome, [3, [], nothingLeft], `${reach}, after ${afterMs} ms`);
    }
});

scenario(
  'a listener that always throws → the errors are logged, and the reader goes on',
  async ({ page, clientOf }) => {
    const onConnection = ({ kind }) => {
      throw new Error(kind);
    };
    const texts = collect(clientOf({ onConnection }).reader('t'));
    await page.run(2000);
    page.cut();
    page.publish('a', 'x');
    await page.run(2000);
    return [texts, page.device.loggedErrors.map(([, thrown]) => thrown.message)];
  },
  [['x'], ['connected', 'lost', 'connected']],
);

scenario(
  "a table view's rights or user change, at a renewal or while it is offline → the rows of the new token, and never another user's",
  async ({ page, user, clientOf }) => {
    for (const key of ['a', 'b', 'c']) page.publish(key, '1');
    const table = clientOf().tableView('t');
    const seen: string[] = [];
    const look = async (afterMs: number, isDone?: () => boolean) => {
      await page.run(afterMs, isDone);
      seen.push([...table.keys()].sort().join(''));
    };
    await look(2000);
    user.keys = ['b', 'c'];
    await look(13 * minuteMs);
    user.keys = ['a', 'c'];
    page.cut();
    await look(2000);
    Object.assign(user, { name: 'bob', keys: ['b'] });
    await look(13 * minuteMs, () => page.opensAtMs.length === 4);
    await look(2000);
    return seen;
  },
  ['a', 'bc', 'ac', '', 'b'],
);

scenario(
  "the user changes while a send is unconfirmed → it fails, and is not stored in the next user's name",
  async ({ page, user, clientOf }) => {
    const producer = clientOf().producer('t');
    const outcomes: string[] = [];
    const send = (text: string) =>
      producer.send(text).then(
        () => outcomes.push(`${text}: stored`),
        ({ code }) => outcomes.push(`${text}: ${code}`),
      );
    await page.run(2000);
    page.cut();
    void send('of ann');
    user.name = 'bob';
    await page.run(5000);
    void send('of bob');
    await page.run(2000);
    return outcomes;
  },
  ['of ann: CLOSED', 'of bob: stored'],
);

scenario(
  "a reader's user changes → it is reset, and gets the earlier messages of the new user",
  async ({ page, user, clientOf, count }) => {
    page.publish('b', 'of bob');
    page.publish('a', 'of ann');
    const texts = collect(clientOf().reader('t', { startAfter: 'earliest' }));
    await page.run(2000);
    Object.assign(user, { name: 'bob', keys: ['b'] });
    page.cut();
    await page.run(5000);
    return [texts, count('reset')];
  },
  [['of ann', 'of bob'], 1],
);

t.test('random faults → every message once and in order, a right table, and nothing left after the close', async (t) => {
  const firstSeed = 100 * Number(process.env.TEST_SEED ?? 1);
  for (let seed = firstSeed; seed < firstSeed + Number(process.env.SEEDS ?? 20); seed++) {
    const [outcome, expected] = await played(seed, async ({ page, user, clientOf, count }) => {
      const pick = <T>(choices: readonly T[]): T => choices[page.random.u32() % choices.length];
      page.hidesBrokerTime = seed % 4 === 0;
      const client = clientOf({ isMultiplexed: seed % 5 > 0, connectTimeoutMs: Number.POSITIVE_INFINITY, timeoutMs: 1000 * minuteMs });
      const texts = collect(client.reader('t', { startAfter: 'earliest' }));
      const producer = client.producer('t');
      const table = client.tableView('t');
      const faults = [
        () => page.cut(),
        () => page.silence(),
        () => page.freeze(pick([100, 10_000, 20 * minuteMs])),
        () => page.tell('online'),
        () => Object.assign(page.link, { reach: pick(['up', 'up', 'refusing', 'swallowing']) }),
        () => Object.assign(page.device, { isHidden: !page.device.isHidden }),
        () => page.setClockError(pick([0, -60, 60]) * minuteMs),
        () => Object.assign(page.link, { latencyMs: pick([1, 100, 3000]), bytesPerSecond: pick([2000, 1e6]) }),
        () => user.faults.push(pick(Object.values(tokenFaults(page)))),
        () => Object.assign(user, { keys: ['a', pick(['b', 'c', 'd'])] }),
        () => page.publish(pick(['b', 'c', 'd']), pick(['', `${page.published.length}`])),
        () => client.reader('t').close(),
      ];
      const sent: string[] = [];
      let storedCount = 0;
      for (let step = 0; step < 60; step++) {
        pick(faults)();
        sent.push(`"${step}${' '.repeat(pick([0, 20_000]))}"`);
        void producer.send(sent[step], { key: 'a' }).then(() => storedCount++);
        await page.run(pick([0, 10, 150, 4000, 30_000]));
      }
      page.device.isHidden = false;
      Object.assign(page.link, { reach: 'up', latencyMs: 20, bytesPerSecond: 1e6 });
      await page.run(45 * minuteMs);
      const newest = new Map(page.published.filter(({ key }) => user.keys.includes(key)).map(({ key, text }) => [key, text]));
      newest.set('a', sent.at(-1));
      const rows = [...newest].filter(([, text]) => text !== '').map(([key, text]) => [key, JSON.parse(text)]);
      const seen = { texts: texts.filter((text) => text.startsWith('"')), storedCount, rows: [...table].sort(), ends: count('ended') };
      void client.close();
      await page.run(5000);
      return [
        [seen, page.device.leftovers],
        [{ texts: sent, storedCount: 60, rows: rows.sort(), ends: 0 }, nothingLeft],
      ];
    });
    t.same(outcome, expected, `seed ${seed}`);
  }
});
