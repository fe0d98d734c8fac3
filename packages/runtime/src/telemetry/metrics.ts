import { createRequire } from 'node:module';
import type * as PromClient from 'prom-client';
import type { Clock } from '../base/clock.ts';
import { invariant } from '../base/invariant.ts';
import { atOnce, eachInSteps, inOneSlice, inSlices } from '../tasks/time-slices.ts';
import { UnlabelledHistogram } from './unlabelled-histogram.ts';

/** Values of a metric's labels, by label name. */
export type Labels<Name extends string> = Readonly<Record<Name, string>>;

export interface MetricOptions<Name extends string> {
  /** `daybook_..._total` for counters, `..._seconds`, `..._bytes`: the unit comes last. */
  name: string;
  help: string;
  labels?: readonly Name[];
}

/** Calls `set` for each value there is; the page waits for it. `scrape` is the same for all collectors of one page. */
type Collect<Name extends string> = (set: (value: number, labels: Labels<Name>) => void, scrape: object) => void | Promise<void>;

/** A metric and its labelled values. Look up `with` once per topic, ledger or peer, not once per message. */
export interface MetricFamily<One, Name extends string> {
  with(labels: Labels<Name>): One;
  /** Forgets the value of these labels: their topic or peer is gone. */
  remove(labels: Labels<Name>): void;
}

export interface Counter {
  add(count?: number): void;
}

export interface Gauge {
  set(value: number): void;
  add(count: number): void;
}

export interface Histogram {
  observe(value: number): void;
}

/** From 100 us to 10 s, for latencies in seconds. */
export const latencySecondsBuckets: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** From 64 bytes to 4 MiB. */
export const sizeBytesBuckets: readonly number[] = [64, 256, 1024, 4096, 16_384, 65_536, 262_144, 1_048_576, 4_194_304];

/** Computed metrics can have a series for each subscription, so they bypass prom-client, which renders a page in one turn. */
interface Computed extends MetricOptions<string> {
  readonly type: 'gauge' | 'counter';
  readonly collect: Collect<string>;
}

type Sample = readonly [value: number, labels: Labels<string>];

type MetricClasses = Pick<typeof PromClient, 'Registry' | 'Counter' | 'Gauge' | 'Histogram'>;

/** No tenant has this name. */
const owner = '/metrics';

const load = createRequire(import.meta.url);

/** Loaded when they are used, and alone: the whole package takes ten times as long, which every start of a server would pay for. */
function loadMetricClasses(): MetricClasses {
  return {
    Registry: load('prom-client/lib/registry') as MetricClasses['Registry'],
    Counter: load('prom-client/lib/counter') as MetricClasses['Counter'],
    Gauge: load('prom-client/lib/gauge') as MetricClasses['Gauge'],
    Histogram: load('prom-client/lib/histogram') as MetricClasses['Histogram'],
  };
}

/**
 * One node's metrics. Never global: two nodes in one process have two registries. Asking for a name again gives the same family.
 */
export class Metrics {
  readonly #client: MetricClasses;
  readonly #registry: PromClient.Registry;
  readonly #computed: Computed[] = [];
  #awaitsProcessMetrics: boolean;
  readonly #families = new Map<string, { kind: string; labels: string; family: unknown }>();

  /** With `processMetrics` memory, garbage collection and event-loop lag of the whole process are in it, too. */
  constructor({ processMetrics = false }: { processMetrics?: boolean } = {}) {
    this.#client = loadMetricClasses();
    this.#registry = new this.#client.Registry();
    this.#awaitsProcessMetrics = processMetrics;
  }

  counter<Name extends string = never>(options: MetricOptions<Name>): MetricFamily<Counter, Name> {
    return this.#family('counter', options, (settings) => {
      if (options.labels?.length) return family(new this.#client.Counter<Name>(settings), (child) => ({ add: (count = 1) => child.inc(count) }));
      // prom-client's `inc` is too slow to call for every append, so it gets the sum at each scrape.
      const pending = { count: 0 };
      const collect = (): void => {
        metric.inc(pending.count);
        pending.count = 0;
      };
      const metric = new this.#client.Counter<Name>({ ...settings, collect });
      const add = (count = 1): void => {
        if (count >= 0 && Number.isFinite(count)) pending.count += count;
        else metric.inc(count);
      };
      const remove = (): void => {
        pending.count = 0;
        metric.reset();
      };
      return { with: () => ({ add }), remove };
    });
  }

  gauge<Name extends string = never>(options: MetricOptions<Name>): MetricFamily<Gauge, Name> {
    return this.#family('gauge', options, (settings) => {
      const metric = new this.#client.Gauge<Name>(settings);
      return family(metric, (child) => ({ set: (value) => child.set(value), add: (count) => child.inc(count) }));
    });
  }

  /** A gauge computed when it is scraped: `collect` calls `set` for each value there is now. */
  computedGauge<Name extends string = never>(options: MetricOptions<Name> & { collect: Collect<Name> }): void {
    this.#family('computed gauge', options, () => this.#computed.push({ ...options, type: 'gauge' }));
  }

  /** The same for what only grows, and is counted elsewhere. */
  computedCounter<Name extends string = never>(options: MetricOptions<Name> & { collect: Collect<Name> }): void {
    this.#family('computed counter', options, () => this.#computed.push({ ...options, type: 'counter' }));
  }

  histogram<Name extends string = never>(options: MetricOptions<Name> & { buckets?: readonly number[] }): MetricFamily<Histogram, Name> {
    return this.#family('histogram', options, (settings): MetricFamily<Histogram, Name> => {
      const { name, help, labels = [], buckets = latencySecondsBuckets } = options;
      // The constructor also validates the name.
      const metric = new this.#client.Histogram<Name>({ ...settings, buckets: [...buckets] });
      if (labels.length > 0) return family(metric, (child) => ({ observe: (value) => child.observe(value) }));
      const histogram = new UnlabelledHistogram(name, help, buckets);
      this.#registry.removeSingleMetric(name);
      this.#registry.registerMetric(histogram as unknown as PromClient.Histogram);
      return { with: () => ({ observe: (value) => histogram.observe(value) }), remove: () => histogram.reset() };
    });
  }

  /** The scrape page. With a clock it is rendered in slices. */
  async text(clock?: Clock): Promise<string> {
    // Begun at the first scrape: nobody who is not asked should pay for loading and measuring.
    if (this.#awaitsProcessMetrics) (load('prom-client') as typeof PromClient).collectDefaultMetrics({ register: this.#registry });
    this.#awaitsProcessMetrics = false;
    const scrape = {};
    const inTurn = async <T>(collect: () => Promise<T>): Promise<T> => await (clock === undefined ? collect() : inOneSlice(clock, owner, collect));
    const collecting = Promise.all(this.#computed.map((one) => inTurn(() => samplesOf(one, scrape))));
    const [counted, samples] = await Promise.all([inTurn(() => this.#registry.metrics()), collecting]);
    const page = pageOf(counted, this.#computed, samples);
    return clock === undefined ? atOnce(page) : inSlices(clock, owner, page);
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  #family<Name extends string, Family>(
    kind: string,
    options: MetricOptions<Name>,
    make: (settings: PromClient.MetricConfiguration<Name>) => Family,
  ): Family {
    const labels = (options.labels ?? []).join(',');
    const existing = this.#families.get(options.name);
    if (existing !== undefined) {
      invariant(existing.kind === kind && existing.labels === labels, `metric ${options.name} exists with another kind or other labels`);
      return existing.family as Family;
    }
    const made = make({ name: options.name, help: options.help, labelNames: [...(options.labels ?? [])], registers: [this.#registry] });
    this.#families.set(options.name, { kind, labels, family: made });
    return made;
  }
}

/** A collector that fails costs the page only its own metric. */
async function samplesOf({ collect }: Computed, scrape: object): Promise<Sample[] | Error> {
  const samples: Sample[] = [];
  try {
    await collect((value, labels) => samples.push([value, labels]), scrape);
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
  return samples;
}

function* pageOf(counted: string, computed: readonly Computed[], samples: readonly (Sample[] | Error)[]): Generator<void, string> {
  const families = counted.trim() === '' ? [] : [counted];
  // Collectors can share a labels object between metrics.
  const rendered = new WeakMap<Labels<string>, string>();
  for (const [index, own] of samples.entries()) {
    const { name, help, type, labels = [] } = computed[index] as Computed;
    if (own instanceof Error) {
      families.push(`# ${name} is missing: ${escaped(own.message)}\n`);
      continue;
    }
    const values = new Map<string, number>(labels.length === 0 ? [['', 0]] : []);
    yield* eachInSteps(own, 200, ([value, given]) => {
      const series = rendered.getOrInsertComputed(given, () => seriesOf(given));
      values.set(series, value + (type === 'counter' ? (values.get(series) ?? 0) : 0));
    });
    const lines = [`# HELP ${name} ${escaped(help)}`, `# TYPE ${name} ${type}`];
    yield* eachInSteps(values, 1000, ([series, value]) =>
      lines.push(
        `${name}${series} ${String(value)
          .replace(/^Infinity/, '+Inf')
          .replace('Infinity', 'Inf')}`,
      ),
    );
    families.push(`${lines.join('\n')}\n`);
  }
  return families.join('\n');
}

function seriesOf(labels: Labels<string>): string {
  const pairs = Object.entries(printable(labels)).map(([label, text]) => `${label}="${escaped(text).replaceAll('"', '\\"')}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
}

interface LabelledMetric<Child, Name extends string> {
  labels(labels: Labels<Name>): Child;
  remove(labels: Labels<Name>): void;
}

function family<Child, One, Name extends string>(metric: LabelledMetric<Child, Name>, one: (child: Child) => One): MetricFamily<One, Name> {
  return {
    with: (labels) => one(metric.labels(printable(labels))),
    remove: (labels) => metric.remove(printable(labels)),
  };
}

/** Control characters but the line feed, which the format escapes itself; and a backslash that looks like our escape. */
const unprintable = /[^\P{Cc}\n]|[\u2028\u2029]|\\(?=u[0-9a-f]{4})/gu;

/** Label values hold users' names, and pages end up in terminals. Different values stay different. */
function printable<Name extends string>(labels: Labels<Name>): Labels<Name> {
  const shown: Record<Name, string> = { ...labels };
  for (const name in shown) {
    shown[name] = String(shown[name]).replace(unprintable, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`);
  }
  return shown;
}
