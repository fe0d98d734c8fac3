import type { Producer } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Work } from '../../machines/storage/storage.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { Part, World } from '../../world.ts';

const workIsBounded = defineCheck(
  'send-work',
  'reference/deduplication.md',
  'What a send costs the broker does not grow with the number of stored messages or keys.',
);

const variants = ['new key', 'repeat', 'resend', 'after an unload'] as const;
const counts = [20, 400];

interface Measure {
  readonly tenant: Tenant;
  readonly variant: (typeof variants)[number];
}

/** It measures at the end, when nothing else uses the bookies. */
class SendWork implements Part {
  readonly measures: Measure[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  async finish(): Promise<void> {
    const world = this.#world;
    await world.until(() => world.isCalm(world.nowMs - 15_000), Number.POSITIVE_INFINITY);
    for (const { tenant, variant } of this.measures) {
      const topic = await world.part(Topics).add(tenant, 'bulk');
      const producer = await world.operator.producer(topic.name);
      const works: Work[] = [];
      for (const count of counts) {
        await Promise.all(Array.from({ length: count }, (_, index) => producer.send('bulk', { key: 'ann', idempotencyKey: `${count}-${index}` })));
        works.push(await this.#measure(topic, producer, variant, count));
      }
      await producer.close();
      const [few, many] = works as [Work, Work];
      const isBounded = many.entriesRead <= 2 * few.entriesRead + 100 && many.bytesWritten <= 2 * few.bytesWritten + 20_000;
      world.check(workIsBounded, isBounded, () => `a send (${variant}) costs ${JSON.stringify(works)} after ${counts} messages`);
    }
  }

  async #measure(topic: Topic, producer: Producer, variant: Measure['variant'], count: number): Promise<Work> {
    const { admin, clock, network } = this.#world;
    if (variant === 'after an unload') await admin.put(`${topic.path}/unload`);
    else await clock.sleep(3000);
    const stop = this.#world.storage.countWork();
    const sockets = variant === 'resend' ? network.socketsOf(this.#world.device('operator')) : [];
    for (const { peer } of sockets) if (peer !== undefined) peer.isMuted = true;
    const idempotencyKey = variant === 'repeat' ? `${count}-0` : `${count}`;
    const sending = producer.send('measured', { key: 'ann', ...(variant !== 'resend' && { idempotencyKey }) });
    await clock.sleep(200);
    for (const socket of sockets) socket.break();
    await sending;
    return stop();
  }
}

export const measureSend: StepKind<Measure> = {
  name: 'measure-send',
  role: 'feature',
  variants,
  draw: ({ tenant, pick, earlier }) => (earlier(measureSend).length === 0 ? { tenant, variant: pick(variants) } : undefined),
  run: (world, args) => void world.part(SendWork).measures.push(args),
  print: ({ tenant, variant }) => `// At the end, a send (${variant}) to ${tenant}/shop/bulk is measured after ${counts.join(' and ')} messages.`,
};
