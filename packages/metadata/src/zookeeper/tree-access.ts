import { scrypt } from 'node:crypto';
import { promisify } from 'node:util';
import { type Clock, DaybookError, type Logger } from '@daybook/runtime';
import { readAccessState, writeAccessState } from '../store/access-state.ts';
import { deleteKey } from '../store/delete-key.ts';
import { metadataErrors } from '../store/errors.ts';
import type { MetadataStore } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';

/** ZooKeeper's store. */
interface StoreWithAcls extends MetadataStore {
  isOpen(): Promise<boolean>;
  setOpen(isOpen: boolean): Promise<number>;
  closeOwnKeys(): Promise<number>;
  ephemeralsBelow(parent: string): Promise<{ name: string; session: string; value: Buffer }[]>;
}

export interface TreeAccessParts {
  readonly store: StoreWithAcls;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly credentials: string | undefined;
  /** Between two checks of an open tree. */
  readonly pauseMs?: number;
}

/** Where members register. Those of earlier releases, and Apache's, appear only there. */
const registrations = [
  ['bookie', paths.availableBookies],
  ['bookie', paths.readOnlyBookies],
  ['broker', paths.brokers],
  ['autorecovery', paths.auditorElection.term],
] as const;

/** Members compare their credentials in a tree that anybody can read, so the hash is a slow one. */
async function fingerprintOf(credentials: string): Promise<string> {
  const hash = promisify<string, string, number, Buffer>(scrypt);
  return (await hash(credentials, 'daybook metadata credentials', 12)).toString('hex');
}

/** An operator's decision. An opened tree stays open until the members have other credentials, or one has started without any. */
export async function setTreeOpen(store: StoreWithAcls, credentials: string, isOpen: boolean): Promise<number> {
  if (isOpen) await writeAccessState(store, { openedWith: await fingerprintOf(credentials) });
  else await deleteKey(store, paths.accessState);
  const changedCount = await store.setOpen(isOpen);
  if (!isOpen) await writeAccessState(store, { isClosed: true });
  return changedCount;
}

/** Announces a member's credentials, and closes an open tree once all members have the same. It runs until the store is closed. */
export class TreeAccess {
  readonly #parts: TreeAccessParts;
  /** Empty without credentials. */
  #fingerprint = '';
  #ownKey: string | undefined;
  #wake = new AbortController();
  /** Members that start together get one pause to register. */
  #wasUnanimous = false;
  #lastWarning = '';

  constructor(parts: TreeAccessParts) {
    this.#parts = parts;
  }

  async run(): Promise<void> {
    const { store, clock, credentials, pauseMs = 5000 } = this.#parts;
    const wake = (): void => this.#wake.abort();
    if (store.session === 'closed') return;
    const watches = [store.onSession(wake), store.watch(paths.accessState, wake)];
    if (credentials !== undefined) this.#fingerprint = await fingerprintOf(credentials);
    const closing = new AbortController();
    const isClosed = (): boolean => store.session === 'closed';
    watches.push(store.onSession(() => isClosed() && closing.abort()));
    while (!isClosed()) {
      this.#wake = new AbortController();
      const { signal } = this.#wake;
      const isSettled = await this.#check().catch((error: unknown) => this.#failed(error));
      if (!isSettled) await clock.sleep(pauseMs, closing.signal);
      else if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
    }
    for (const watch of watches) watch.stop();
  }

  #failed(error: unknown): false {
    if (!(error instanceof DaybookError)) throw error;
    this.#wasUnanimous = false;
    if (error.code !== metadataErrors.UNAVAILABLE.code && error.code !== metadataErrors.CLOSED.code) this.#warn(error.message);
    return false;
  }

  /** True if nothing is left to do until the session or the stored state changes. */
  async #check(): Promise<boolean> {
    const { store } = this.#parts;
    // A tree without a cluster has to stay empty.
    if ((await store.get(paths.instanceId)) === undefined && (await store.get(paths.ledgersInstanceId)) === undefined) return false;
    await this.#register();
    if (this.#fingerprint === '') return true;
    const state = await readAccessState(store);
    if (state.openedWith === this.#fingerprint) return true;
    // A closed root says that the decision was made, but its maker may have stopped halfway.
    if (!(await store.isOpen())) return state.isClosed === true || this.#close();
    const obstacle = await this.#obstacle();
    const wasUnanimous = this.#wasUnanimous;
    this.#wasUnanimous = obstacle === undefined;
    if (obstacle === undefined && wasUnanimous) return this.#close();
    if (obstacle !== undefined) this.#warn(obstacle);
    if (state.openedWith === undefined && (state.obstacle !== obstacle || state.isClosed))
      await writeAccessState(store, obstacle ? { obstacle } : {});
    return false;
  }

  async #register(): Promise<void> {
    const { store } = this.#parts;
    if (this.#ownKey !== undefined && (await store.get(this.#ownKey))?.ownEphemeral) return;
    const options = { ephemeral: true, sequential: true };
    this.#ownKey = (await store.put(`${paths.accessMembers}/member-`, Buffer.from(this.#fingerprint), 'absent', options)).path;
    if (this.#fingerprint === '') await deleteKey(store, paths.accessState);
  }

  /** Why closing the tree would lock a member out. */
  async #obstacle(): Promise<string | undefined> {
    const { store } = this.#parts;
    const members = await store.ephemeralsBelow(paths.accessMembers);
    const credentialed = new Set(members.flatMap(({ session, value }) => (value.length > 0 ? session : [])));
    let bookiesCount = 0;
    for (const [kind, parent] of registrations) {
      const registered = await store.ephemeralsBelow(parent);
      const lacking = registered.find(({ session }) => !credentialed.has(session));
      if (lacking !== undefined) {
        const member = kind === 'autorecovery' ? kind : `${kind} ${lacking.name}`;
        return `${member} has no metadataCredentials`;
      }
      if (kind === 'bookie') bookiesCount += registered.length;
    }
    if (members.some(({ value }) => value.length === 0)) return 'a member has no metadataCredentials';
    if (members.some(({ value }) => value.toString() !== this.#fingerprint)) return 'the members have different metadataCredentials';
    return bookiesCount === 0 && (await store.children(paths.cookies)).length > 0 ? 'no bookie is running' : undefined;
  }

  async #close(): Promise<true> {
    const { store, logger } = this.#parts;
    const keysChanged = await store.closeOwnKeys();
    // An operator may have opened it meanwhile.
    if ((await readAccessState(store)).openedWith === this.#fingerprint) await store.setOpen(true);
    else await writeAccessState(store, { isClosed: true });
    if (keysChanged > 0) logger.info({ keysChanged }, 'the metadata now requires the credentials');
    this.#wasUnanimous = false;
    return true;
  }

  #warn(cause: string): void {
    if (this.#fingerprint !== '' && cause !== this.#lastWarning) this.#parts.logger.warn({ cause }, 'the metadata is open to any caller');
    this.#lastWarning = cause;
  }
}
