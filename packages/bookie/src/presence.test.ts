import type { Departure } from '@daybook/metadata';
import { type BookieId, bookieId } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import t from 'tap';
import type { BookieMetadata } from './bookie-api.ts';
import { Presence } from './presence.ts';

const b1 = bookieId('b1');
const options = { logger: silentLogger, onDeparture: () => undefined };
const at = { bookieId: b1, incarnation: 'i1', isWritable: true, address: '127.0.0.1:3181', httpAddress: '' };

/** A cluster of which the bookie is a member, until `onRegistered` takes it away. */
function cluster(onRegistered: (cookies: Map<BookieId, { bytes: Buffer; version: number }>) => void): BookieMetadata {
  const cookies = new Map([[b1, { bytes: Buffer.from('cookie'), version: 0 }]]);
  return {
    instanceId: async () => 'cluster-1',
    cookies: { read: async (id) => cookies.get(id), write: async () => undefined },
    register: async () => {
      onRegistered(cookies);
      return { setWritable: async () => undefined, close: async () => undefined };
    },
  };
}

t.test('presence: registered as a member → fine; decommissioned on the way → refused, as nobody counts on it any more', async (t) => {
  const still = cluster(() => undefined);
  await new Presence(still, options).register(at);
  const gone = cluster((cookies) => cookies.clear());
  await t.rejects(new Presence(gone, options).register(at), {
    code: 'BOOKIE_COOKIE_REFUSED',
    message: /decommissioned while it started.*restart it/is,
  });
});

t.test('presence: asked to leave and wanted again at once, and the first answer comes last → it stays', async (t) => {
  const told: boolean[] = [];
  const answers: ((found: Departure | undefined) => void)[] = [];
  let changed = () => {};
  const departures = {
    read: () => new Promise<Departure | undefined>((resolve) => answers.push(resolve)),
    end: async () => undefined,
    watchOne: (_id: BookieId, listener: () => void) => {
      changed = listener;
      return { stop: () => undefined };
    },
  };
  const presence = new Presence({ ...cluster(() => undefined), departures }, { ...options, onDeparture: (found) => told.push(found !== undefined) });
  const staying = presence.stay(b1);
  answers.shift()?.(undefined);
  await staying;
  changed();
  changed();
  const [first, second] = answers;
  second?.(undefined);
  await new Promise((resolve) => setImmediate(resolve));
  first?.({ bookieId: b1, state: 'leaving', reason: 'operator', sinceMs: 0, version: 0 });
  await new Promise((resolve) => setImmediate(resolve));
  t.same(told, [false, false]);
});
