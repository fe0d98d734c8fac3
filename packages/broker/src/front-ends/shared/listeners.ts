import type { BinaryAddresses, Listener } from '../../common/contract/broker.ts';
import { Refused } from './error-mapping.ts';

/** The URLs of a named listener; by default those of the first configured one, or the broker's own. */
export function listenerOf({ own, listeners }: BinaryAddresses, name: string | undefined): Listener {
  if (!name) return Object.values(listeners)[0] ?? own;
  const found = Object.hasOwn(listeners, name) ? listeners[name] : undefined;
  if (found === undefined) throw new Refused(412, `The broker has no listener "${name.slice(0, 60)}" (setting advertisedListeners)`);
  return found;
}

/** Reads entries of the form `name:pulsar://host:port` or `name:pulsar+ssl://host:port`. */
export function parseListeners(entries: readonly string[]): Record<string, Listener> {
  const listeners = new Map<string, Listener>();
  for (const entry of entries) {
    const name = entry.slice(0, entry.indexOf(':'));
    const url = entry.slice(name.length + 1);
    listeners.set(name, { ...listeners.get(name), [url.startsWith('pulsar+ssl:') ? 'brokerServiceUrlTls' : 'brokerServiceUrl']: url });
  }
  return Object.fromEntries(listeners);
}
