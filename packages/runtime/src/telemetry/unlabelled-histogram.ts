interface Sample {
  readonly metricName: string;
  readonly labels?: { readonly le: number | '+Inf' };
  readonly value: number;
}

/** A histogram that is cheap enough to observe every append. prom-client's `Histogram` builds string keys at each observation. */
export class UnlabelledHistogram {
  readonly name: string;
  readonly #help: string;
  readonly #bounds: Float64Array;
  /** The non-cumulative count of each bucket, with `+Inf` last. */
  readonly #counts: Float64Array;
  #sum = 0;

  constructor(name: string, help: string, bounds: readonly number[]) {
    this.name = name;
    this.#help = help;
    this.#bounds = Float64Array.from(bounds);
    this.#counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    if (!Number.isFinite(value)) throw new TypeError(`Value is not a valid number: ${value}`);
    let index = 0;
    while (index < this.#bounds.length && value > (this.#bounds[index] as number)) index++;
    (this.#counts[index] as number)++;
    this.#sum += value;
  }

  reset(): void {
    this.#counts.fill(0);
    this.#sum = 0;
  }

  /** The registry calls this at each scrape. */
  get(): { name: string; help: string; type: 'histogram'; values: Sample[] } {
    const { name } = this;
    const values: Sample[] = [];
    let total = 0;
    for (const [index, count] of this.#counts.entries()) {
      total += count;
      values.push({ metricName: `${name}_bucket`, labels: { le: this.#bounds[index] ?? '+Inf' }, value: total });
    }
    values.push({ metricName: `${name}_sum`, value: this.#sum }, { metricName: `${name}_count`, value: total });
    return { name, help: this.#help, type: 'histogram', values };
  }
}
