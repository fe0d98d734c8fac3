import { copiedState, isKeyOf, undeclaredState } from '@daybook/broker/testing';
import type { Storage } from './storage/storage.ts';

/** A broker's report of its load is rewritten only now and then, and the copy of a deleted tenant's rights is kept for a rollback. */
const lasting = /^\/daybook\/(broker-loads|revocation-copies)\//;

/** Describes what the metadata has of its topics, and the broker's table of stored state does not declare. */
export async function undeclaredIn(storage: Storage): Promise<string[]> {
  return undeclaredState(await storage.metadata());
}

/** Names the state of a topic that the same table says a backup copies. */
export async function copiedIn(storage: Storage, topic: string): Promise<string[]> {
  return copiedState(await storage.metadata(), topic);
}

export async function keysOfTopic(storage: Storage, topic: string): Promise<string[]> {
  return [...(await storage.metadata()).keys()].filter((path) => isKeyOf(topic, path));
}

/** The keys that name the tenant, and those whose value names one of its topics, as the record of a ledger does. */
export async function keysOfTenant(storage: Storage, tenant: string): Promise<string[]> {
  const entries = [...(await storage.metadata())].filter(([path]) => !lasting.test(path));
  return entries.filter(([path, value]) => path.includes(tenant) || value.includes(`${tenant}/own/`)).map(([path]) => path);
}
