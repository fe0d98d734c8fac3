import { Cluster } from '../cluster/cluster.ts';
import { isHealthy, pause, until } from '../cluster/processes.ts';
import { Acknowledger, type Published, Publisher } from './clients.ts';
import { findLosses } from './losses.ts';

export interface KillRounds {
  rounds: number;
  log(line: string): void;
}

export interface KillResult {
  problems: string[];
  acknowledged: number;
  /** From process start to healthy, after each kill. */
  readyMs: number[];
}

const topic = 'persistent/public/default/chaos';
const readyMsMax = 30_000;
/** A kill must not undo an acknowledgement that the broker has had this long to store. */
const ackDurableWithinMs = 1_000;
/** A longer gap between publish receipts means that the disk or a process has stalled. */
const receiptGapMsMax = 100;

/** Acknowledgements sent before the returned time must be durable. Nothing is stored during a stall, so a stall counts as one ordinary gap. */
function durableBeforeMs(receipts: readonly Published[]): number {
  let leftMs = ackDurableWithinMs;
  let laterMs = receipts.at(-1)?.atMs ?? 0;
  for (const { atMs } of receipts.toReversed()) {
    leftMs -= Math.min(laterMs - atMs, receiptGapMsMax);
    if (leftMs <= 0) return atMs;
    laterMs = atMs;
  }
  return Number.NEGATIVE_INFINITY;
}

/** kill -9 of `daybook standalone` under load at random moments, again and again on the same data. */
export async function killStandalone({ rounds, log }: KillRounds): Promise<KillResult> {
  const cluster = new Cluster();
  const standalone = await cluster.addStandalone({ isReady: ({ url }) => isHealthy(url) });
  const sockets = `ws://${standalone.address}/ws/v2`;
  const result: KillResult = { problems: [], acknowledged: 0, readyMs: [] };
  const published: Published[] = [];
  const ackedAtMs = new Map<number, number>();
  const start = async (): Promise<void> => {
    const readyMs = await standalone.start();
    result.readyMs.push(readyMs);
    if (readyMs > readyMsMax) result.problems.push(`a start took ${Math.round(readyMs)} ms`);
  };
  try {
    await start();
    for (const name of ['keep', 'acked'])
      await fetch(`${standalone.url}/admin/v2/${topic}/subscription/${name}`, {
        method: 'PUT',
        body: '"earliest"',
        headers: { 'content-type': 'application/json' },
      });
    let next = 0;
    for (let round = 1; round <= rounds; round++) {
      const publisher = new Publisher([`${sockets}/producer/${topic}`], next);
      const acknowledger = new Acknowledger([`${sockets}/consumer/${topic}/acked`]);
      await until('the first receipt arrives', 30_000, () => publisher.published.length > 0);
      await pause(300 + Math.random() * 2_000);
      // Short rounds check no acknowledgement, so the first round lasts until one is due.
      if (round === 1)
        await until('an acknowledgement is due', 30_000, () => (acknowledger.ackedAtMs.get(0) ?? Infinity) < durableBeforeMs(publisher.published));
      const killedAtMs = performance.now();
      const dueMs = durableBeforeMs(publisher.published);
      await standalone.kill9();
      publisher.stop();
      acknowledger.stop();
      next = publisher.next;
      published.push(...publisher.published);
      for (const number of acknowledger.received) {
        const ackedBeforeMs = ackedAtMs.get(number);
        if (ackedBeforeMs !== undefined)
          result.problems.push(
            `round ${round}: ${number} came again although it was acknowledged ${Math.round(ackedBeforeMs)} ms before an earlier kill`,
          );
      }
      for (const [number, atMs] of acknowledger.ackedAtMs) if (atMs < dueMs) ackedAtMs.set(number, killedAtMs - atMs);
      await start();
      log(`round ${round}: ${published.length} acknowledged in all, ready after ${Math.round(result.readyMs.at(-1) ?? 0)} ms`);
      if (round % 10 === 0 || round === rounds)
        result.problems.push(...(await findLosses(published, `${sockets}/reader/${topic}?messageId=earliest`)));
    }
  } finally {
    await cluster.end();
  }
  result.acknowledged = published.length;
  return result;
}
