import t from 'tap';
import { Metrics } from './metrics.ts';

t.test('Metrics: counter, gauge, histogram → on the scrape page', async (t) => {
  const metrics = new Metrics();
  const appends = metrics.counter({ name: 'daybook_appends_total', help: 'Appends.', labels: ['topic'] });
  const one = appends.with({ topic: 'a' });
  one.add();
  one.add(2);
  metrics.gauge({ name: 'daybook_queue_bytes', help: 'Queued.' }).with({}).set(7);
  const latency = metrics.histogram({ name: 'daybook_append_seconds', help: 'Latency.' }).with({});
  latency.observe(0.0004);
  latency.observe(20);
  const page = await metrics.text();
  t.match(page, /^daybook_appends_total\{topic="a"\} 3$/m);
  t.match(page, /^daybook_queue_bytes 7$/m);
  t.match(page, /^daybook_append_seconds_bucket\{le="0.00025"\} 0$/m);
  t.match(page, /^daybook_append_seconds_bucket\{le="0.0005"\} 1$/m);
  t.match(page, /^daybook_append_seconds_bucket\{le="\+Inf"\} 2$/m);
  t.match(metrics.contentType, /text\/plain/);
  appends.remove({ topic: 'a' });
  t.notMatch(await metrics.text(), /topic="a"/);
});

t.test('Metrics.computedGauge → computed at each scrape, values that are gone disappear', async (t) => {
  const metrics = new Metrics();
  let topics = ['a', 'b'];
  const collect = (set: (value: number, labels: { topic: string }) => void) => {
    for (const topic of topics) set(topic.charCodeAt(0), { topic });
  };
  metrics.computedGauge({ name: 'daybook_backlog', help: 'Backlog.', labels: ['topic'], collect });
  t.match(await metrics.text(), /topic="a"\} 97[\s\S]*topic="b"\} 98/);
  topics = ['b'];
  t.notMatch(await metrics.text(), /topic="a"/);
});

t.test('Metrics: two nodes in one process → apart; one name twice → one family; with other labels → broken invariant', async (t) => {
  const first = new Metrics();
  const second = new Metrics();
  const options = { name: 'daybook_x_total', help: 'X.', labels: ['a'] as const };
  t.equal(first.counter(options), first.counter(options));
  first.counter(options).with({ a: '1' }).add(5);
  second.counter(options).with({ a: '1' }).add(1);
  t.match(await second.text(), /daybook_x_total\{a="1"\} 1$/m);
  t.throws(() => first.gauge(options), { name: 'BrokenInvariant' });
  t.throws(() => first.counter({ name: 'daybook_x_total', help: 'X.', labels: ['b'] }), { name: 'BrokenInvariant' });
});

t.test('Metrics: processMetrics → those of the process', async (t) => {
  t.match(await new Metrics({ processMetrics: true }).text(), /process_resident_memory_bytes/);
});

t.test('Metrics: a histogram without labels renders the same lines as prom-client does with labels', async (t) => {
  const plain = new Metrics();
  const labelled = new Metrics();
  const options = { name: 'daybook_x_seconds', help: 'X.', buckets: [0, 0.00025, 1, 2.5] };
  const histograms = [plain.histogram(options).with({}), labelled.histogram({ ...options, labels: ['a'] }).with({ a: '1' })];
  t.match(await plain.text(), /^daybook_x_seconds_count 0$/m);
  for (const histogram of histograms) t.throws(() => histogram.observe(Number.NaN), TypeError);
  for (const value of [-1, 0, 0.00025, 0.0003, 1, 1, 2.5, 1e9]) {
    for (const histogram of histograms) histogram.observe(value);
    t.equal(await plain.text(), (await labelled.text()).replaceAll(/,a="1"|\{a="1"\}/g, ''));
  }
});

t.test('Metrics: a counter without labels → sums over scrapes, and refuses invalid amounts at once', async (t) => {
  const metrics = new Metrics();
  const family = metrics.counter({ name: 'daybook_entries_total', help: 'Entries.' });
  const shown = async () => Number(/^daybook_entries_total (.*)$/m.exec(await metrics.text())[1]);
  t.equal(await shown(), 0);
  family.with({}).add();
  family.with({}).add(2);
  t.same([await shown(), await shown()], [3, 3]);
  for (const count of [-1, Number.POSITIVE_INFINITY]) t.throws(() => family.with({}).add(count));
  family.with({}).add(4);
  t.equal(await shown(), 7);
  family.with({}).add();
  family.remove({});
  t.equal(await shown(), 0);
});

t.test('Metrics: a collector that throws → the page lacks only its metric, and says why', async (t) => {
  const metrics = new Metrics();
  metrics.computedGauge({ name: 'daybook_bad', help: 'Bad.', collect: () => Promise.reject(new Error('two\nlines')) });
  metrics.computedGauge({ name: 'daybook_good', help: 'Good.', collect: (set) => set(1, {}) });
  t.match(await metrics.text(), /^# daybook_bad is missing: two\\nlines\n\n# HELP daybook_good.*\ndaybook_good 1\n$/s);
});
