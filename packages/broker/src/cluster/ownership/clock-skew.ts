import type { Clock, Logger, Metrics } from '@daybook/runtime';
import type { BrokerProbes } from '../../common/contract/broker.ts';

export interface ClockSkewParts {
  readonly clock: Clock;
  readonly stop: AbortSignal;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly metrics?: Metrics | undefined;
  readonly probes: Pick<BrokerProbes, 'wallMs'>;
  peers(): readonly string[];
  /** Called after each round with the peers whose clocks differ by more than is tolerated. */
  measured?(skewed: readonly ClockSkew[]): void;
}

export interface ClockSkew {
  readonly peer: string;
  /** Positive if the peer is ahead. */
  readonly skewMs: number;
}

/** Such as "12 s ahead of". */
export function skewText(skewMs: number): string {
  return `${Math.round(Math.abs(skewMs) / 1000)} s ${skewMs > 0 ? 'ahead of' : 'behind'}`;
}

const intervalMs = 5_000;
const toleratedMs = 5_000;

/** Compares this broker's clock with each other broker's, until `stop` aborts. */
export async function watchClockSkew({ clock, stop, logger, metrics, probes, peers, measured }: ClockSkewParts): Promise<void> {
  /** Positive if the peer is ahead. */
  let skewsMs = new Map<string, number>();
  metrics?.computedGauge({
    name: 'daybook_broker_clock_skew_seconds',
    help: "Largest difference between this broker's clock and another broker's.",
    collect: (set) => set(Math.max(0, ...Array.from(skewsMs.values(), Math.abs)) / 1000, {}),
  });

  const measure = async (peer: string): Promise<[string, number]> => {
    const before = skewsMs.get(peer) ?? 0;
    const sentMs = clock.monoMs();
    const peerMs = await probes.wallMs(peer).catch(() => undefined);
    if (peerMs === undefined) return [peer, before];
    // The peer read its clock at some moment of the round trip. The smallest difference that fits is reported.
    const differenceMs = peerMs - clock.wallMs();
    const skewMs = differenceMs > 0 ? differenceMs : Math.min(0, differenceMs + clock.monoMs() - sentMs);
    const [wasSkewed, isSkewed] = [before, skewMs].map((ms) => Math.abs(ms) > toleratedMs);
    if (isSkewed && !wasSkewed) {
      logger.warn({ peer, skewMs }, `the clock of broker ${peer} is ${skewText(skewMs)} this broker's: synchronize the clocks with NTP`);
    } else if (wasSkewed && !isSkewed) logger.info({ peer }, `the clock of broker ${peer} agrees with this broker's again`);
    return [peer, skewMs];
  };

  while (!stop.aborted) {
    skewsMs = new Map(await Promise.all(peers().map(measure)));
    measured?.([...skewsMs].flatMap(([peer, skewMs]) => (Math.abs(skewMs) > toleratedMs ? [{ peer, skewMs }] : [])));
    await clock.sleep(intervalMs, stop);
  }
}
