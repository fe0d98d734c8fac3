import type { Watch } from '@daybook/metadata';
import type { BrokerApi } from '../../common/contract/broker.js';

interface InboxName {
  readonly topic: string;
  readonly subscription: string;
}

type Host = Pick<BrokerApi, 'cluster'>;

const ofBrokers = new WeakMap<Host['cluster'], Map<string, Set<() => void>>>();

function keyOf({ topic, subscription }: InboxName): string {
  return JSON.stringify([topic, subscription]);
}

/** Calls when a device has changed the inbox's read marks, through any broker. */
export function watchInbox({ cluster }: Host, name: InboxName, changed: () => void): Watch {
  const key = keyOf(name);
  const inboxes = ofBrokers.get(cluster) ?? new Map<string, Set<() => void>>();
  const devices = inboxes.get(key) ?? new Set();
  ofBrokers.set(cluster, inboxes.set(key, devices.add(changed)));
  return { stop: () => void (devices.delete(changed) && devices.size === 0 && inboxes.delete(key)) };
}

export function tellInboxes({ cluster }: Host, name: InboxName): void {
  for (const changed of ofBrokers.get(cluster)?.get(keyOf(name)) ?? []) changed();
}
