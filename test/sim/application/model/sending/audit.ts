import { defineCheck } from '../../checks.ts';
import { placeOf } from '../../machines/pulsar-producer.ts';
import type { Part, World } from '../../world.ts';
import { type Topic, Topics } from '../topics.ts';
import { checkRepeats } from './repeats.ts';
import { type Call, Sends } from './sends.ts';
import { type Stored, storedIn } from './stored.ts';

const nothingIsLost = defineCheck('stored-lost', 'concepts.md', 'One broker serves it, and each message is on disk before its receipt.');
const storedOnce = defineCheck(
  'stored-twice',
  'reference/deduplication.md',
  'Such a message is stored once, even if it has been consumed and deleted meanwhile',
);
const refusedIsAbsent = defineCheck('stored-refused', 'client.md', 'this message was not stored; others are unaffected');
const storedAsSent = defineCheck('stored-changed', 'client.md', 'A message also has `id`, `topic`, `key`, `properties` and `publishTime`.');
const keysKeepOrder = defineCheck('stored-order', 'scalable-topics.md', 'Per key, between additions of partitions');
const deletedIsGone = defineCheck('stored-after-deletion', 'retention.md', 'A deleted message is unreadable at once');

/** At the end, compares what each topic holds with what its senders were told. */
export class Audit implements Part {
  readonly #world: World;
  readonly #emptiedMs: Map<Topic, number> = new Map();

  constructor(world: World) {
    this.#world = world;
  }

  /** A deletion or truncation that began at this time has succeeded. */
  emptied(topic: Topic, atMs: number): void {
    this.#emptiedMs.set(topic, atMs);
  }

  async finish(): Promise<void> {
    const world = this.#world;
    const { calls } = world.part(Sends);
    for (const topic of new Set([...world.part(Topics).used, ...calls.map(({ topic }) => topic)])) {
      const own = calls.filter((call) => call.topic === topic);
      const stored = await storedIn(world, topic);
      this.#checkLog(topic, stored);
      for (const call of own)
        this.#checkCall(
          call,
          stored.find(({ name }) => name === call.sent.name),
        );
      checkRepeats(world, own, stored);
    }
  }

  #checkLog(topic: Topic, stored: readonly Stored[]): void {
    const world = this.#world;
    const names = stored.map(({ name }) => name).filter((name) => /^m\d+$/.test(name));
    for (const [index, name] of names.entries()) {
      const sent = topic.find(name);
      world.check(storedAsSent, sent !== undefined, () => `${topic.name} holds ${name}, which was not sent to it`);
      world.check(storedOnce, names.indexOf(name) === index, () => `${topic.name} holds ${name} twice`);
      const overtaken = sent && topic.sent.find((other) => names.indexOf(other.name) > index && topic.precedes(other, sent));
      world.check(keysKeepOrder, overtaken === undefined, () => `${topic.name} holds ${name} before ${overtaken?.name}, which has the same key`);
    }
  }

  #checkCall({ topic, sent, text, rejection, endedMs = 0 }: Call, stored: Stored | undefined): void {
    const world = this.#world;
    const { name, outcome, id } = sent;
    if (stored === undefined) {
      world.check(nothingIsLost, outcome !== 'confirmed' || topic.mayBeGone(sent), () => `${topic.name} lacks ${name}, which was confirmed`);
      return;
    }
    world.check(refusedIsAbsent, outcome !== 'refused', () => `${topic.name} holds ${name}, although: ${rejection?.reason ?? 'it was a duplicate'}`);
    const isDeleted = outcome === 'confirmed' && endedMs < (this.#emptiedMs.get(topic) ?? 0);
    world.check(deletedIsGone, !isDeleted, () => `${topic.name} still holds ${name}`);
    const isSame = stored.text === text && stored.key === sent.key && JSON.stringify(stored.properties) === JSON.stringify(sent.properties);
    world.check(
      storedAsSent,
      isSame,
      () => `${name} has ${stored.text.length} bytes, the key ${stored.key} and ${JSON.stringify(stored.properties)}`,
    );
    if (id !== undefined)
      world.check(storedAsSent, placeOf(id) === stored.id, () => `${name} is stored at ${stored.id}, and its send returned ${placeOf(id)}`);
  }
}
