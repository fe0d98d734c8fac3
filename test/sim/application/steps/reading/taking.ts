import type { ClientError, Inbox, Message, Reader } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Device } from '../../machines/device.ts';
import type { World } from '../../world.ts';

const waits = defineCheck('receive-timeout', 'reference/client.md', '`receive` waits without a limit, or returns `undefined` after its `timeoutMs`.');

export const ways = ['loop', 'receive', 'timeout', 'signal', 'two at once'] as const;
export type Way = (typeof ways)[number];

type Source = Reader | Inbox;

export interface Taker {
  readonly name: string;
  readonly device: Device;
  /** Gets each message in the turn in which it is taken. */
  show(message: Message): void;
  /** Comes between two messages. */
  rest(): Promise<void> | undefined;
}

/** Takes messages in one of the ways that the library offers, until the source ends. */
export async function take(world: World, source: Source, way: Way, taker: Taker): Promise<void> {
  if (way === 'loop') {
    for await (const message of source.messages()) {
      taker.show(message);
      await taker.rest();
    }
    return;
  }
  const repeat = async (): Promise<void> => {
    for (let message = await next(world, source, way, taker); message !== undefined; message = await next(world, source, way, taker)) {
      await taker.rest();
    }
  };
  await Promise.all(way === 'two at once' ? [repeat(), repeat()] : [repeat()]);
}

/** A source that has failed keeps its error. */
function unlessClosed(error: ClientError): undefined {
  if (error.code !== 'CLOSED' || !error.message.includes('no message will come')) throw error;
  return undefined;
}

/** Short limits meet the arrival of messages. The last call has none, so that waiting costs nothing and the end shows. */
async function next(world: World, source: Source, way: Way, taker: Taker): Promise<Message | undefined> {
  const show = (message: Message | undefined): Message | undefined => {
    if (message !== undefined) taker.show(message);
    return message;
  };
  for (const limitMs of way === 'timeout' || way === 'signal' ? [1, 2, 5, 10, 20, 50, 200] : []) {
    const controller = new AbortController();
    const timer = way === 'signal' ? taker.device.clock.after(limitMs, () => controller.abort()) : undefined;
    const begunMs = world.nowMs;
    const message = await source.receive(way === 'signal' ? { signal: controller.signal } : { timeoutMs: limitMs }).then(show, (error) => {
      if (error !== controller.signal.reason) unlessClosed(error);
    });
    timer?.cancel();
    if (message !== undefined) return message;
    const tookMs = world.nowMs - begunMs;
    world.check(
      waits,
      tookMs <= limitMs + 10 || !world.isCalm(begunMs) || !taker.device.isAlive,
      () => `receive() of ${taker.name} took ${Math.round(tookMs)} ms, with a limit of ${limitMs} ms`,
    );
  }
  const message = await source.receive().then(show, unlessClosed);
  if (message !== undefined) return message;
  // A source that has ended says so again at once.
  const endedMs = world.nowMs;
  const late = await source.receive({ timeoutMs: Number.POSITIVE_INFINITY }).then(show);
  world.check(waits, world.nowMs === endedMs, () => `receive() without a timeoutMs failed with CLOSED, though ${taker.name} was open`);
  return late;
}
