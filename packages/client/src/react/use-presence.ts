import { useEffect } from 'react';
import type { ClientError } from '../base/errors.ts';
import type { Client } from '../client.ts';
import type { Presence, PresenceOptions } from '../consuming/presence.ts';
import { type Session, type Status, Store, useStore } from './store.ts';

export interface UsePresenceResult<T = unknown> extends Status, Readonly<Pick<Presence<T>, 'members' | 'count' | 'user'>> {
  /** Replaces what the others see of this user. */
  set(state: T): Promise<void>;
}

type Data<T> = Omit<UsePresenceResult<T>, keyof Status>;

interface PresenceSession<T> extends Session<Data<T>> {
  readonly handle: Presence<T>;
}

type PresenceStore<T> = Store<Data<T>, PresenceSession<T>> & { declare(state: T | undefined): void };

/** Joins a topic while the component is mounted. A new value of the option `state` is set without leaving. */
export function usePresence<T = unknown>(client: Client | undefined, topic: string, options: PresenceOptions<T> = {}): UsePresenceResult<T> {
  const { state, ...others } = options;
  const [snapshot, store] = useStore([client, topic, others], () => presenceStore(client, topic, options));
  useEffect(() => store.declare(state), [store, state]);
  return snapshot;
}

function presenceStore<T>(client: Client | undefined, topic: string, given: PresenceOptions<T>): PresenceStore<T> {
  /** Has the last state, with which a new handle joins. */
  const options = { ...given };
  let declared = JSON.stringify(given.state);
  let error: ClientError | undefined;
  const set = async (state: T): Promise<void> => {
    options.state = state;
    await store.call(({ handle }) => handle.set(state));
  };
  const open = (client: Client): PresenceSession<T> => {
    const handle = client.presence<T>(topic, options);
    handle.on('change', store.changed);
    // The next user gets the component's state, and not what the last one has set.
    handle.on('reset', () => {
      options.state = declared && JSON.parse(declared);
      store.reopen();
    });
    return { handle, read: () => ({ members: handle.members, count: handle.count, user: handle.user, set, error }) };
  };
  const store: Store<Data<T>, PresenceSession<T>> = new Store<Data<T>, PresenceSession<T>>(
    { members: new Map(), count: 0, user: '', set },
    client && (() => open(client)),
  );
  const settled = (outcome: ClientError | undefined): void => {
    if (outcome !== error) store.changed();
    error = outcome;
  };
  const declare = (state: T | undefined): void => {
    const before = declared;
    declared = JSON.stringify(state);
    // After a timeout, the handle still sets the state when it is connected again.
    if (declared !== before)
      set((state ?? null) as T).then(
        () => settled(undefined),
        (cause: ClientError) => settled(cause.code === 'BAD_ARGUMENT' ? cause : undefined),
      );
  };
  return Object.assign(store, { declare });
}
