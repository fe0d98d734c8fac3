import type { Client, ClientError, Consumer, ConsumerMessage, ConsumerOptions } from '@daybook/client';
import type { Check } from '../../checks.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { Part, World } from '../../world.ts';

/* Short scripts with one right outcome. They run at the end, on a topic of their own, when nothing disturbs them. */

export class Stage {
  readonly world: World;
  readonly topic: Topic;
  readonly client: Client;

  constructor(world: World, topic: Topic) {
    this.world = world;
    this.topic = topic;
    this.client = world.device('stage').client({ token: world.serviceToken(topic.tenant) });
  }

  consumer(options: ConsumerOptions = {}): Consumer {
    return this.client.consumer(this.topic.name, 'billing', { start: 'earliest', ...options });
  }

  /** The texts that arrive until a pause of two seconds. */
  async drain(consumer: Consumer, settle: (message: ConsumerMessage) => void = (message) => message.ack()): Promise<string[]> {
    const texts: string[] = [];
    await consumer.ready();
    for (;;) {
      const message = await consumer.receive({ timeoutMs: 2000 });
      if (message === undefined) return texts;
      texts.push(message.text);
      settle(message);
    }
  }

  /** A rejection counts as its status or code. */
  async expect(check: Check, what: string, call: () => unknown, expected: string): Promise<void> {
    const got = await (async () => call())().then(String, ({ code, status, stack }: ClientError) => String(status ?? code ?? stack));
    this.world.check(check, got === expected, () => `${what} gave "${got.slice(0, 200)}" instead of "${expected}"`);
  }
}

type Script = (stage: Stage) => Promise<void>;

interface Scene {
  readonly tenant: Tenant;
  readonly variant: string;
}

class Scenes implements Part {
  readonly queued: (() => Promise<void>)[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  async finish(): Promise<void> {
    const world = this.#world;
    await world.until(() => world.isCalm(world.nowMs - 15_000), Number.POSITIVE_INFINITY);
    for (const scene of this.queued) await scene();
  }
}

/** A program has at most one scene of a kind. */
export function sceneKind(name: string, weight: number, scripts: Readonly<Record<string, Script>>): StepKind<Scene> {
  const variants = Object.keys(scripts);
  const kind: StepKind<Scene> = {
    name,
    role: 'feature',
    variants,
    weight,
    isCostly: weight <= 0.1,
    draw: ({ tenant, pick, earlier }) => (earlier(kind).length === 0 ? { tenant, variant: pick(variants) } : undefined),
    run(world, { tenant, variant }) {
      world.part(Scenes).queued.push(async () => {
        const stage = new Stage(world, await world.part(Topics).add(tenant, name));
        await scripts[variant]?.(stage);
        await stage.client.close();
      });
    },
    print: ({ tenant, variant }) => `// At the end, on ${tenant}/shop/${name}: ${variant}.`,
  };
  return kind;
}
