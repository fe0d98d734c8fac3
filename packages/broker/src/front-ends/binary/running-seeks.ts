/**
 * The seeks in progress on one connection, by the name that the partitions of a consumer share.
 *
 * Java's client discards what one partition delivers while another is still seeking, and does not ask for it again.
 * A partition that resubscribes after its own seek therefore waits for the others.
 */
export class RunningSeeks {
  readonly #groups = new Map<string, { seeksCount: number; readonly waiters: (() => void)[] }>();

  async run(name: string, seek: () => Promise<void>): Promise<void> {
    const group = this.#groups.get(name) ?? { seeksCount: 0, waiters: [] };
    this.#groups.set(name, group);
    group.seeksCount++;
    try {
      await seek();
    } finally {
      if (--group.seeksCount === 0) {
        this.#groups.delete(name);
        for (const resolve of group.waiters) resolve();
      }
    }
  }

  /** Resolves once no seek of this name is running, whether they succeeded or failed. */
  async settled(name: string): Promise<void> {
    const group = this.#groups.get(name);
    if (group !== undefined) await new Promise<void>((resolve) => group.waiters.push(resolve));
  }
}
