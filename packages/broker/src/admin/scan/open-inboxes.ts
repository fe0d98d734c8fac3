import type { Watch } from '@daybook/metadata';
import type { Clock } from '@daybook/runtime';

interface InboxName {
  readonly topic: string;
  readonly subscription: string;
}

/** Each broker has its own clock. */
const ofBrokers = new WeakMap<Clock, Map<string, Set<() => void>>>();

function keyOf({ topic, subscription }: InboxName): string {
  return JSON.stringify([topic, subscription]);
}

/** Calls when a device has changed the inbox's read marks, through any broker. */
export function watchInbox(clock: Clock, name: InboxName, changed: () => void): Watch {
  const key = keyOf(name);
  const inboxes = ofBrokers.get(clock) ?? new Map<string, Set<() => void>>();
  const devices = inboxes.get(key) ?? new Set();
  ofBrokers.set(clock, inboxes.set(key, devices.add(changed)));
  return { stop: () => void (devices.delete(changed) && devices.size === 0 && inboxes.delete(key)) };
}

export function tellInboxes(clock: Clock, name: InboxName): void {
  for (const changed of ofBrokers.get(clock)?.get(keyOf(name)) ?? []) changed();
}
