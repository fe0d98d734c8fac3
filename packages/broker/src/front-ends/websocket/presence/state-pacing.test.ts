import { EventQueue, SimClock, SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import { Accounts } from '../../../common/contract/accounts.ts';
import { PresenceRooms } from '../../presence/presence-rooms.ts';
import type { SessionHandler } from '../session-socket.ts';
import { openPresence, presencePath } from './presence-socket.ts';

t.test("a user's states → 20 pass at once and then 10 a second, over all its topics, and another user's are not held", async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const random = new SimRandom(1);
  const cluster = { brokerId: 'a', liveBrokers: async () => ['a'], directory: { namespace: async () => ({}) } };
  const broker = { ...cluster, accounts: new Accounts(clock), gate: { check: async () => {} } };
  const presence = new PresenceRooms({ broker, clock, random } as never);
  t.teardown(() => presence.close());
  /** Returns a function that sets states for as long as the broker reads them, and counts those. */
  const join = async (name: string, topic: string): Promise<() => number> => {
    const caller = { role: name, user: { name, permissions: [] } };
    let isHeld = false;
    let handler = undefined as SessionHandler | undefined;
    const session = { caller, isWritable: true, send() {}, hold: () => (isHeld = true), release: () => (isHeld = false) };
    const url = `${presencePath}persistent/public/default/${topic}`;
    const pending = { url, identity: caller, hasLeft: () => false, sessionFor: () => session, opened: (_, opened) => ({ handler } = opened) };
    await queue.complete(openPresence({ broker, clock, random, presence } as never, pending as never));
    return () => {
      let count = 0;
      while (!isHeld && count < 1000) handler?.message(Buffer.from(`{"state":${++count}}`));
      return count;
    };
  };
  const ann = await join('ann', 'room');
  const annElsewhere = await join('ann', 'other');
  const bob = await join('bob', 'room');
  t.same([ann(), annElsewhere(), bob()], [21, 1, 21], 'the state that exceeds the burst is the last');
  let count = 0;
  for (let ms = 0; ms < 5000; ms += 10) {
    await queue.runFor(10);
    count += ann() + annElsewhere();
  }
  t.equal(count, 50);
});
