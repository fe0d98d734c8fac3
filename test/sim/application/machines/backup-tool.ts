import { MemoryObjectStore } from '@daybook/broker/testing';
import { BrokerCalls, Repository, restoreBackup, takeBackup } from '../../../../packages/cli/src/testing/index.ts';
import type { World } from '../world.ts';
import { connectionOf, surroundingsOf } from './commands.ts';

type BeforeRequest = (url: string) => Promise<unknown>;
type Parts = Pick<Parameters<typeof takeBackup>[0], 'calls' | 'repository' | 'progress'>;

const stallMs = 70_000;
/** These create the tenants, namespaces and layouts. */
const requestsBeforeTopics = 2;

/** The code of `daybook backup` and `daybook restore` on the operator's machine, with a bucket in memory. */
export class BackupTool {
  readonly #repository: Repository = new Repository(new MemoryObjectStore());
  readonly #pauseMaxMs: number;

  /** Each request first waits for up to `pauseMaxMs`. That makes a small backup last as long as a large one. */
  constructor(pauseMaxMs: number) {
    this.#pauseMaxMs = pauseMaxMs;
  }

  async backUp(world: World, beforeRequest: BeforeRequest): Promise<void> {
    await takeBackup(this.#partsFor(world, beforeRequest));
  }

  /** `topic` is a full name. */
  async restore(world: World, scope?: { namespace: string; topic?: string }): Promise<void> {
    // A restore stalls once, as behind a large topic, so that the brokers' housekeeping meets them.
    const random = world.queue.random.fork('restore');
    const stallsAt = random.chance(0.5) ? requestsBeforeTopics : Math.floor(random.between(3, 12));
    let requestsCount = 0;
    let stall: Promise<void> | undefined;
    const beforeRequest = async (): Promise<void> => {
      if (requestsCount++ === stallsAt) stall = world.clock.sleep(stallMs);
      await stall;
    };
    await restoreBackup({ ...this.#partsFor(world, beforeRequest), scope });
  }

  #partsFor(world: World, beforeRequest: BeforeRequest): Parts {
    const device = world.device('operator');
    const random = world.queue.random.fork('backup');
    const surroundings = surroundingsOf(world, async (url) => {
      await device.clock.sleep(random.between(0, this.#pauseMaxMs));
      await beforeRequest(url);
    });
    const progress = { tell: (): void => {}, warn: (text: string): void => world.note(`warning: ${text}`) };
    return { calls: new BrokerCalls({ ...connectionOf(world), retryFor: 120 }, surroundings), repository: this.#repository, progress };
  }
}
