import { type Clock, forEachOf } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { CertificateFiles } from '@daybook/runtime/real';
import { clusterErrors, metadataErrors } from '../store/errors.ts';
import { checkPath, checkWritablePath, underEphemeral } from '../store/metadata-path.ts';
import type { Expected, MetadataStore, PutOptions, PutResult, SessionState, Versioned, Watch, WriteOptions } from '../store/metadata-store.ts';
import { adminNames, paths, topLevelNames } from '../store/paths.ts';
import { checkPut } from '../store/put-checks.ts';
import { SessionListeners } from '../store/session-listeners.ts';
import { ZooKeeperFailure } from './zookeeper-batches.ts';
import { type ClientState, ownRoot, ZooKeeperClient } from './zookeeper-client.ts';
import { parseZooKeeperUrl } from './zookeeper-url.ts';
import { ZooKeeperWatches } from './zookeeper-watches.ts';
import { createNode, createPath, deleteNode, replaceAny, replaceVersion, unknownOutcome } from './zookeeper-writes.ts';

export { setTreeOpen, TreeAccess } from './tree-access.ts';

export interface ZooKeeperOptions {
  /** `zk://host:port[,host:port]/path`; the path is made when it is missing. */
  url: string;
  clock: Clock;
  /** How long the servers keep our ephemeral values without hearing of us, and the longest an operation takes. The server may choose another one. */
  metadataSessionTimeoutMs?: number;
  /** `user:password` (digest). What is made then is for who has them alone, unless the path of the URL is open to anybody: see {@link ZooKeeperStore.setOpen}. */
  credentials?: string | undefined;
  /** With them connections are encrypted, to servers for whose name or address somebody in them has signed. */
  certificates?: Pick<CertificateFiles, 'current'> | undefined;
  /** Called when a connection is rejected because it does not lead to the original cluster. */
  onRefused?: (error: Error) => void;
}

/** Connects; rejects with `METADATA_UNAVAILABLE` when no server answers within the session time-out. */
export async function openZooKeeperStore(options: ZooKeeperOptions): Promise<ZooKeeperStore> {
  const store = new ZooKeeperStore(options);
  try {
    await store.makeRoot();
    await store.pinCluster();
  } catch (error) {
    await store.close();
    throw error;
  }
  return store;
}

/**
 * A {@link MetadataStore} kept by ZooKeeper.
 *
 * Session states: `connected` ⇄ `suspended` (no connection; the servers keep the session for its time-out, and longer while they are down themselves)
 * → `lost` (a server said that the session is over) → `connected` (a new one). Only a server's word ends a session, never our own clock.
 *
 * An operation waits for a connection, and begins again after a lost one, until the session time-out has passed. A write whose answer was lost is
 * settled by reading where reading can tell (zookeeper-writes.ts); otherwise `METADATA_UNAVAILABLE`.
 */
export class ZooKeeperStore implements MetadataStore {
  readonly #clock: Clock;
  readonly #servers: string;
  readonly #root: string;
  readonly #patienceMs: number;
  readonly #credentials: string | undefined;
  readonly #certificates: ZooKeeperOptions['certificates'];
  readonly #onRefused: ZooKeeperOptions['onRefused'];
  readonly #listeners = new SessionListeners('suspended');
  readonly #watches = new ZooKeeperWatches((path) => this.#full(path));
  readonly #waiting = new Set<{ resolve: () => void }>();
  #client: ZooKeeperClient;
  readonly #closing = new AbortController();
  /** The client for which `#replaceIfShunned` is running. */
  #probed: ZooKeeperClient | undefined;
  #pendingBytes = 0;
  /** The store keeps this zxid across sessions. No caller has read a key that was created after it. */
  #lastSeenZxid = 0n;
  #clusterId: string | undefined;
  /** Why the last connection failed the cluster id check. */
  #refusal: Error | undefined;

  constructor(options: ZooKeeperOptions) {
    const { servers, root } = parseZooKeeperUrl(options.url);
    this.#clock = options.clock;
    this.#servers = servers;
    this.#root = root;
    this.#patienceMs = options.metadataSessionTimeoutMs ?? 10_000;
    this.#credentials = options.credentials;
    this.#certificates = options.certificates;
    this.#onRefused = options.onRefused;
    this.#client = this.#newClient();
  }

  get session(): SessionState {
    return this.#listeners.state;
  }

  get sessionTimeoutMs(): number {
    return this.#client.sessionTimeoutMs;
  }

  onSession(listener: (state: SessionState) => void): Watch {
    return this.#listeners.add(listener);
  }

  async get(path: string): Promise<Versioned | undefined> {
    checkPath(path);
    return await this.#perform(path, 0, async (client) => {
      const data = await absentAs(undefined, client.getData(this.#full(path)));
      if (data === undefined) return undefined;
      const { value, version, owner, childrenMade, writeId } = data;
      return { value, version, ownEphemeral: owner.equals(client.sessionId), nextSequence: childrenMade, writeId };
    });
  }

  async put(path: string, value: Uint8Array, expected: Expected, options: PutOptions = {}): Promise<PutResult> {
    checkPut(path, value, expected, options);
    const full = this.#full(path);
    const copy = Buffer.from(value);
    const lease = options.lease && this.#full(options.lease);
    const attempt = (client: ZooKeeperClient, isAfterLoss: boolean): Promise<PutResult> => {
      const write = { client, path: full, value: copy, isAfterLoss, lease };
      if (expected === 'absent') return createNode(write, { isEphemeral: options.ephemeral === true, isSequential: options.sequential === true });
      if (expected === 'any') return replaceAny(write);
      return replaceVersion(write, expected);
    };
    const result = await this.#perform(path, copy.length, attempt, options);
    return { path: result.path.slice(this.#root.length), version: result.version };
  }

  async delete(path: string, expected: number | 'any', options?: WriteOptions): Promise<void> {
    checkWritablePath(path);
    const lease = options?.lease && this.#full(options.lease);
    const deletion = { path: this.#full(path), lastSeenZxid: this.#lastSeenZxid, lease, endsLease: options?.endsLease === true };
    const connectedClient = this.session === 'connected' ? this.#client : undefined;
    const attempt = (client: ZooKeeperClient, isAfterLoss: boolean): Promise<void> =>
      deleteNode({ ...deletion, client, isAfterLoss, isDelayed: client !== connectedClient }, expected);
    await this.#perform(path, 0, attempt, options);
  }

  async children(path: string): Promise<string[]> {
    checkPath(path);
    const names = await this.#perform(path, 0, (client) => absentAs([], client.getChildren(this.#full(path))));
    return names.sort();
  }

  async confirmQuorum(): Promise<void> {
    await this.#perform('/', 0, (client) => client.confirmQuorum());
  }

  watch(path: string, listener: () => void): Watch {
    checkPath(path);
    return this.#watches.add(path, listener);
  }

  /** Ends the session; when there is no connection its ephemeral values go only after the session time-out. */
  async close(): Promise<void> {
    if (this.session === 'closed') return;
    this.#closing.abort();
    this.#watches.close();
    this.#listeners.change('closed');
    this.#wake();
    await this.#client.close();
  }

  /** Whether callers without credentials have any access to the key that decides on new keys. */
  isOpen(): Promise<boolean> {
    return this.#perform('/', 0, async (client) => !(await absentAs(false, client.isClosed(this.#root || ownRoot))));
  }

  /** The ephemeral children of a key, each with the session that holds it. */
  async ephemeralsBelow(parent: string): Promise<{ name: string; session: string; value: Buffer }[]> {
    const read = async (name: string) => {
      const data = await this.#perform(parent, 0, (client) => absentAs(undefined, client.getData(this.#full(`${parent}/${name}`))));
      return data?.owner.some((byte) => byte !== 0) ? [{ name, session: data.owner.toString('hex'), value: data.value }] : [];
    };
    return (await Promise.all((await this.children(parent)).map(read))).flat();
  }

  /** Like {@link setOpen}, but a URL without a path may share its root with other applications, so that and their keys stay as they are. */
  async closeOwnKeys(): Promise<number> {
    if (this.#root !== '') return this.setOpen(false);
    // Kafka before 4.0 has its requests below /admin too.
    const isShared = (await this.children('/admin')).some((name) => !adminNames.includes(name));
    const tops = topLevelNames.flatMap((top) => (top === 'admin' && isShared ? adminNames.map((name) => `/admin/${name}`) : `/${top}`));
    return this.#setOpen(false, [ownRoot, ...tops]);
  }

  /**
   * Gives all that is there to anybody, or to who has the credentials of this store alone; processes that have them go on, and make what is new likewise. Resolves to how
   * many keys were changed.
   */
  setOpen(isOpen: boolean): Promise<number> {
    return this.#setOpen(isOpen, [this.#full('/'), ...(this.#root === '' ? [ownRoot] : [])]);
  }

  async #setOpen(isOpen: boolean, tops: readonly string[]): Promise<number> {
    let changedCount = 0;
    const change = async (path: string): Promise<void> => {
      const isChanged = await this.#perform(path, 0, async (client) => {
        if (await absentAs(true, isOpen ? client.isOpen(path) : client.isClosed(path))) return false;
        await absentAs(undefined, client.setOpen(path, isOpen));
        return true;
      });
      if (isChanged) changedCount++;
    };
    const changeAll = async (): Promise<void> => {
      for (let level = [...new Set(tops)]; level.length > 0;) {
        const below: string[] = [];
        await forEachOf(level, changesAtOnceMax, async (path) => {
          await change(path);
          const names = await this.#perform(path, 0, (client) => absentAs([], client.getChildren(path)));
          for (const name of names) below.push(`${path === '/' ? '' : path}/${name}`);
        });
        level = below.filter((path) => path !== serversOwn);
      }
    };
    for (const top of tops) await change(top);
    await this.#tellOthers();
    let before: number;
    do {
      before = changedCount;
      await changeAll();
    } while (changedCount > before);
    return changedCount;
  }

  /** All processes watch the root's value: a write of the same one lets them look again whether it is open. */
  async #tellOthers(): Promise<void> {
    const root = this.#full('/');
    await this.#perform('/', 0, async (client) => client.setData(root, (await client.getData(root)).value, -1));
    await this.#clock.sleep(heardMs);
  }

  /**
   * @internal Binds this store to the cluster that it holds now, or to the first one initialised in it. A later connection that
   * finds another cluster id, or none, is never used: the session stays `lost` until the original data is back.
   */
  async pinCluster(): Promise<void> {
    const learn = async (): Promise<void> => {
      const found = await this.get(paths.instanceId);
      if (found === undefined) return;
      this.#clusterId ??= found.value.toString();
      watch.stop();
    };
    // A failed read is repeated, because watches fire after each reconnect.
    const watch = this.watch(paths.instanceId, () => void learn().catch(() => undefined));
    // Missing credentials are reported by the caller's first operation.
    await learn().catch((error) => {
      if (!metadataErrors.NOT_ALLOWED.is(error)) throw error;
    });
  }

  /** @internal Makes the path that this store was opened with. */
  async makeRoot(): Promise<void> {
    await this.#perform(this.#full('/'), 0, (client) => createPath(client, this.#full('/')));
    if (this.#credentials === undefined) return;
    // Other credentials than those of the cluster are refused at once.
    await this.#perform('/', 0, (client) => client.isOpen(this.#full('/')));
    this.#watches.add('/', () => this.#client.askWhoseItIs());
  }

  #full(path: string): string {
    return path === '/' ? this.#root || '/' : this.#root + path;
  }

  #newClient(onState?: (state: ClientState) => void): ZooKeeperClient {
    const client: ZooKeeperClient = new ZooKeeperClient({
      servers: this.#servers,
      root: this.#full('/'),
      sessionTimeoutMs: this.#patienceMs,
      clock: this.#clock,
      credentials: this.#credentials,
      certificates: this.#certificates,
      onState: onState ?? ((state) => this.#clientState(client, state)),
    });
    return client;
  }

  #clientState(client: ZooKeeperClient, state: ClientState): void {
    if (this.session === 'closed' || client !== this.#client) return;
    if (state === 'connected') {
      if (this.#clusterId === undefined) this.#accept(client);
      else void this.#checkCluster(client, this.#clusterId);
      return;
    }
    this.#watches.disconnected();
    if (state === 'disconnected') {
      if (this.#refusal === undefined) this.#listeners.change('suspended');
      void this.#replaceIfShunned(client);
      return;
    }
    this.#client = this.#newClient();
    this.#listeners.change('lost');
  }

  /**
   * Servers restored from a backup turn away a client that has seen a later transaction, without ever ending its session.
   * If they serve a second client for a whole session timeout while this one cannot connect, the session has expired.
   */
  async #replaceIfShunned(client: ZooKeeperClient): Promise<void> {
    if (this.#probed === client) return;
    this.#probed = client;
    const isAway = (): boolean => client === this.#client && !client.isConnected && this.session === 'suspended';
    let probe: ZooKeeperClient | undefined;
    let servedMs = 0;
    const onProbeState = (state: ClientState): void => {
      servedMs = 0;
      if (state === 'expired') probe = undefined;
    };
    while (servedMs <= client.sessionTimeoutMs) {
      await this.#clock.sleep(recheckMs, this.#closing.signal);
      if (!isAway()) break;
      if (probe === undefined && client.isTurnedAway) probe = this.#newClient(onProbeState);
      if (probe?.isConnected) servedMs += recheckMs;
    }
    await probe?.close();
    if (this.#probed === client) this.#probed = undefined;
    if (!isAway()) return;
    if (servedMs <= client.sessionTimeoutMs) return this.#replaceIfShunned(client);
    this.#clientState(client, 'expired');
    await client.close();
  }

  async #checkCluster(client: ZooKeeperClient, expected: string): Promise<void> {
    let refusal: Error | undefined;
    try {
      const found = (await absentAs(undefined, client.getData(this.#full(paths.instanceId))))?.value.toString();
      if (found !== expected) refusal = clusterErrors.ID_MISMATCH(expected, found ?? 'missing');
    } catch (error) {
      if (!(error instanceof ZooKeeperFailure)) throw error;
      if (error.isLoss) return;
      refusal = translate(paths.instanceId, error);
    }
    if (!client.isConnected) return;
    if (refusal === undefined) this.#accept(client);
    else await this.#refuse(client, refusal);
  }

  #accept(client: ZooKeeperClient): void {
    this.#refusal = undefined;
    this.#watches.connected(client);
    this.#listeners.change('connected');
    this.#wake();
  }

  /** Retries with a new session, because the right servers would not know this one. */
  async #refuse(client: ZooKeeperClient, refusal: Error): Promise<void> {
    if (refusal.message !== this.#refusal?.message) this.#onRefused?.(refusal);
    this.#refusal = refusal;
    this.#listeners.change('lost');
    await client.close();
    await this.#clock.sleep(recheckMs);
    if (this.session !== 'closed') this.#client = this.#newClient();
  }

  #wake(): void {
    for (const waiter of [...this.#waiting]) waiter.resolve();
  }

  /** Runs `attempt` with a connection, again after each loss (then with `isAfterLoss`), until it is answered or the session time-out has passed. */
  async #perform<T>(
    path: string,
    bytes: number,
    attempt: (client: ZooKeeperClient, isAfterLoss: boolean) => Promise<T>,
    { beforeAttempt }: WriteOptions = {},
  ): Promise<T> {
    if (this.#pendingBytes + bytes > pendingBytesMax) throw this.#unavailable(`${this.#pendingBytes} bytes are waiting to be written already`);
    this.#pendingBytes += bytes + operationBytes;
    const deadlineMs = this.#clock.monoMs() + this.#patienceMs;
    try {
      for (let isAfterLoss = false; ; isAfterLoss = true) {
        let client = await this.#connected(deadlineMs);
        for (let check = beforeAttempt?.(); check !== undefined; check = beforeAttempt?.()) {
          await this.#before(deadlineMs, check);
          client = await this.#connected(deadlineMs);
        }
        try {
          const result = await this.#before(deadlineMs, attempt(client, isAfterLoss));
          this.#lastSeenZxid = client.lastSeenZxid;
          return result;
        } catch (error) {
          if (!(error instanceof ZooKeeperFailure)) throw error;
          if (!error.isLoss) throw translate(path, error);
          if (this.session === 'closed') throw metadataErrors.CLOSED();
        }
      }
    } finally {
      this.#pendingBytes -= bytes + operationBytes;
    }
  }

  async #connected(deadlineMs: number): Promise<ZooKeeperClient> {
    while (!(this.#client.isConnected && this.session === 'connected') && this.session !== 'closed') {
      await this.#before(deadlineMs, new Promise<void>((resolve) => this.#waitForChange(resolve, deadlineMs)));
    }
    if (this.session === 'closed') throw metadataErrors.CLOSED();
    return this.#client;
  }

  #waitForChange(resolve: () => void, deadlineMs: number): void {
    const waiter = {
      resolve: () => {
        timer.cancel();
        this.#waiting.delete(waiter);
        resolve();
      },
    };
    const timer = this.#clock.after(deadlineMs - this.#clock.monoMs(), () => this.#waiting.delete(waiter));
    this.#waiting.add(waiter);
  }

  #before<T>(deadlineMs: number, operation: Promise<T>): Promise<T> {
    return within(this.#clock, Math.max(0, deadlineMs - this.#clock.monoMs()), operation, () => {
      const { obstacle } = this.#client;
      const why = obstacle === undefined ? '' : `: ${obstacle}`;
      return this.#unavailable(this.#refusal?.message ?? `no response from ${this.#servers} within ${this.#patienceMs} ms${why}`);
    });
  }

  #unavailable(why: string): Error {
    if (this.session === 'connected') this.#watches.notifyAllAfter(this.#clock, this.#patienceMs);
    return metadataErrors.UNAVAILABLE(why);
  }
}

/** What ZooKeeper keeps for itself. */
const serversOwn = '/zookeeper';
const changesAtOnceMax = 64;
const recheckMs = 1_000;
const heardMs = 500;
/** Bytes of values waiting for an answer. */
const pendingBytesMax = 64 * 1024 * 1024;
/** What an operation counts at least, so that reads are bounded too. */
const operationBytes = 512;

async function absentAs<T, V>(value: V, operation: Promise<T>): Promise<T | V> {
  try {
    return await operation;
  } catch (error) {
    if (error instanceof ZooKeeperFailure && error.reason === 'NO_NODE') return value;
    throw error;
  }
}

function translate(path: string, failure: ZooKeeperFailure): Error {
  switch (failure.reason) {
    case 'NODE_EXISTS':
      return metadataErrors.EXISTS(path, { cause: failure });
    case 'NO_NODE':
      return metadataErrors.NOT_FOUND(path, { cause: failure });
    case 'BAD_VERSION':
      return metadataErrors.BAD_VERSION(path, { cause: failure });
    case 'FENCED':
      return metadataErrors.FENCED(path);
    case 'NO_AUTH':
      return metadataErrors.NOT_ALLOWED(path, { cause: failure });
    case 'NOT_EMPTY':
      return metadataErrors.NOT_EMPTY(path, { cause: failure });
    case 'NO_CHILDREN_FOR_EPHEMERALS':
      return metadataErrors.BAD_PATH(path, underEphemeral, { cause: failure });
    case 'BAD_ARGUMENTS':
      return metadataErrors.BAD_PATH(path, 'the server refuses it', { cause: failure });
    case unknownOutcome:
      return metadataErrors.UNAVAILABLE(`the response to a write of ${path} was lost, and the current value does not show whether it succeeded`);
    default:
      return metadataErrors.UNAVAILABLE(failure.message, { cause: failure });
  }
}
