import type { Message } from '../base/types.ts';
import type { Client } from '../client.ts';
import type { InboxOptions, UserInbox } from '../consuming/user-inbox.ts';
import { type ListOptions, MessageList, reloader } from './message-list.ts';
import { type Session, type Status, Store, useStore } from './store.ts';

export interface UseInboxOptions<T = unknown> extends InboxOptions<T>, ListOptions {}

export interface UseInboxResult<T = unknown> extends Status {
  /** In the order in which they became due. */
  readonly messages: readonly Message<T>[];
  /** The inbox's `unreadCount`, or 0 until that is known. */
  readonly unread: number;
  isRead(message: { readonly id: string }): boolean;
  markRead(message: { readonly id: string }): Promise<void>;
  markAllRead(): Promise<void>;
}

type Data<T> = Omit<UseInboxResult<T>, keyof Status>;

interface InboxSession<T> extends Session<Data<T>> {
  readonly handle: UserInbox<T>;
}

/** A user's notifications, with read marks that the user's devices share. */
export function useInbox<T = unknown>(client: Client | undefined, topic: string, options: UseInboxOptions<T> = {}): UseInboxResult<T> {
  return useStore([client, topic, options], () => inboxStore(client, topic, options))[0];
}

function inboxStore<T>(client: Client | undefined, topic: string, { messagesMax, ...options }: UseInboxOptions<T>): Store<Data<T>, InboxSession<T>> {
  const actions: Pick<Data<T>, 'markRead' | 'markAllRead'> = {
    markRead: (message) => store.call(({ handle }) => handle.markRead(message).then(store.changed)),
    markAllRead: () => store.call(({ handle }) => handle.markAllRead().then(store.changed)),
  };
  const watch = reloader(() => store.reopen());
  const open = (client: Client): InboxSession<T> => {
    const list = new MessageList<T>(messagesMax);
    const inbox = client.inbox<T>(topic, options);
    inbox.on('change', store.changed);
    watch(inbox, list);
    void list.follow(inbox, store.changed);
    return {
      handle: inbox,
      // A new `isRead` makes memoized components draw the new marks.
      read: () => ({ ...actions, messages: [...list.messages], unread: inbox.unreadCount ?? 0, isRead: (message) => inbox.isRead(message) }),
    };
  };
  const store: Store<Data<T>, InboxSession<T>> = new Store<Data<T>, InboxSession<T>>(
    { ...actions, messages: [], unread: 0, isRead: () => false },
    client && (() => open(client)),
  );
  return store;
}
