import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import { killOrder } from '../cluster/cluster.ts';
import type { LocalCluster } from '../cluster/local-cluster.ts';
import { type ChildProgram, pause, until } from '../cluster/processes.ts';

const topic = 'topic://public/default/soak';
const route = 'scalable/public/default/soak';
const keysCount = 200;
/** Messages a second of the Java producer. The WebSocket producer sends a fifth as many. */
const rates = { high: 1000, low: 50 };
const policy = {
  maxSegments: 8,
  splitMsgRateInThreshold: 120,
  mergeMsgRateInThreshold: 80,
  splitCooldownSeconds: 2,
  mergeCooldownSeconds: 2,
  mergeWindowSeconds: 2,
  // The burst after each kill can cause a split and a merge, and deduplication keeps their ancestors from being pruned.
  maxDagDepth: 1000,
};
const limitMs = 180_000;

/** Publishes `KEY:N` as the Java program does, and checks the messages of both. Only its own are deduplicated across segments. */
class WebSocketTraffic {
  sentCount = 0;
  /** Messages that arrived after a later one of their key. A failed send leaves a gap, but no such message. */
  lateCount = 0;
  perSecond = rates.high / 5;
  readonly problems: string[] = [];
  readonly ids = new Map<string, string>();
  readonly client: Client;
  readonly published: Promise<void>;

  constructor(cluster: LocalCluster) {
    this.client = new Client({ url: cluster.brokers.map(({ url }) => url), timeoutMs: limitMs });
    void this.#consume().catch((error: Error) => this.problems.push(`the consumer failed: ${error.message}`));
    this.published = this.#publish();
  }

  async #publish(): Promise<void> {
    const producer = this.client.producer(topic, { name: 'web' });
    const sends: Promise<unknown>[] = [];
    for (; this.perSecond > 0; await pause(100))
      for (let left = this.perSecond / 10; left > 0; left--, this.sentCount++) {
        const key = `web${this.sentCount % keysCount}`;
        const sent = producer.send(`${key}:${Math.floor(this.sentCount / keysCount)}`, { key });
        sends.push(sent.catch((error: Error) => this.problems.push(`a send failed: ${error.message}`)));
      }
    await Promise.all(sends);
  }

  async #consume(): Promise<void> {
    const next = new Map<string, number>();
    // Java's batches mix keys, and Key_Shared orders a batch only by its first key.
    for await (const message of this.client.consumer(topic, 'web', { type: 'Failover' })) {
      const { text, id } = message;
      const [key = '', number] = text.split(':');
      const firstId = this.ids.get(text);
      if (firstId === undefined) {
        const skipped = Number(number) - (next.get(key) ?? 0);
        if (skipped < 0) this.lateCount++;
        else next.set(key, Number(number) + 1);
        if (skipped !== 0) this.problems.push(skipped < 0 ? `${text} is out of order` : `${text} follows a gap of ${skipped}`);
        this.ids.set(text, String(id));
      } else if (firstId !== String(id) && key.startsWith('web')) this.problems.push(`${text} is stored twice`);
      message.ack();
    }
  }
}

/** The topic grows to 8 segments and shrinks to 1 by itself, while every member of the cluster is killed in turn. */
export async function soak(cluster: LocalCluster, run: { seconds: number; folder: string; startJava(): ChildProgram }): Promise<string[]> {
  const tell = (file: string, value: number): void => {
    writeFileSync(join(run.folder, 'next'), String(value));
    renameSync(join(run.folder, 'next'), join(run.folder, file));
  };
  await cluster.call('PUT', route);
  await cluster.call('POST', `${route}/autoScalePolicy`, JSON.stringify(policy));
  await cluster.call('POST', 'persistent/public/default/soak/deduplicationEnabled', 'true');
  await cluster.call('PUT', `${route}/subscriptions/web`);
  tell('rate', rates.high);
  const java = run.startJava();
  await until('the Java client has started', limitMs, () => java.output.includes('STARTED'));
  const web = new WebSocketTraffic(cluster);
  const startMs = performance.now();
  const elapsedS = (): number => (performance.now() - startMs) / 1000;
  const setRate = (rate: number): void => {
    tell('rate', rate);
    web.perSecond = rate / 5;
  };
  let shownCount = 0;
  const reach = async (wanted: number, untilS: number): Promise<void> => {
    for (; shownCount !== wanted || elapsedS() < untilS; await pause(500)) {
      if (elapsedS() > untilS + limitMs / 1000) throw new Error(`the topic has ${shownCount} active segments, not ${wanted}`);
      const layout = (await cluster.call('GET', route).catch(() => undefined)) as { segments: Record<string, { state: string }> } | undefined;
      const count = layout === undefined ? shownCount : Object.values(layout.segments).filter(({ state }) => state === 'ACTIVE').length;
      if (count !== shownCount) console.log(`${count} active segments after ${elapsedS().toFixed(0)} s`);
      shownCount = count;
    }
  };
  const scale = async (): Promise<void> => {
    await reach(8, run.seconds / 2);
    setRate(rates.low);
    await reach(1, run.seconds);
  };
  const kill = async (): Promise<void> => {
    for (let turn = 0; turn < killOrder.length || elapsedS() < run.seconds; turn++) {
      const [role, index] = killOrder[turn % killOrder.length] ?? killOrder[0];
      await pause(15_000);
      cluster.kill(role, index);
      await pause(2000);
      await cluster.restartKilled();
    }
  };
  try {
    await Promise.all([scale(), kill()]);
    web.perSecond = 0;
    await web.published;
    tell('others', web.sentCount);
    setRate(0);
    await until('the Java client has exited', 2 * limitMs, () => !java.isRunning);
    const total = web.sentCount + Number(/^SENT (\d+)/m.exec(java.output)?.[1] ?? 0);
    await until('the WebSocket client has everything', limitMs, () => web.ids.size >= total).catch(() => web.problems.push('messages are missing'));
    const counts = `${web.ids.size} of ${total} received, ${web.lateCount} out of order, ${web.problems.length} problems`;
    const outcome = `the WebSocket client: ${counts} ${web.problems.slice(0, 5).join('; ')}`;
    return [`ok 1 to 8 to 1 segments in ${elapsedS().toFixed(0)} s`, `${web.problems.length === 0 ? 'ok' : 'FAILED'} ${outcome}`];
  } finally {
    web.perSecond = 0;
    await web.client.close();
  }
}
