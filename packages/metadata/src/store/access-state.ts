import type { MetadataStore } from './metadata-store.ts';
import { paths } from './paths.ts';

/** What is known of the access to ZooKeeper's tree. At most one field is set. Persisted as JSON. */
export interface AccessState {
  /** Every key has been restricted to the cluster's credentials. */
  readonly isClosed?: true;
  /** An operator has opened the tree. It stays open while the members have the credentials with this fingerprint. */
  readonly openedWith?: string;
  /** Why the members that have credentials leave the tree open. */
  readonly obstacle?: string;
}

/** Anybody can write to an open tree, so a malformed value counts as none. */
export async function readAccessState(store: Pick<MetadataStore, 'get'>): Promise<AccessState> {
  const found = await store.get(paths.accessState);
  try {
    return JSON.parse(String(found?.value)) ?? {};
  } catch {
    return {};
  }
}

export async function writeAccessState(store: Pick<MetadataStore, 'put'>, state: AccessState): Promise<void> {
  await store.put(paths.accessState, Buffer.from(JSON.stringify(state)), 'any');
}
