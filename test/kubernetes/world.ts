import { deepEqual } from 'node:assert/strict';
import { pause } from '../cluster/processes.ts';
import type { Cluster, Role, Values } from './cluster.ts';
import { Load } from './load.ts';

/** What brokers say of a bookie: `GET /admin/v2/bookies/members`. */
interface Member {
  bookieId: string;
  state: 'writable' | 'read-only' | 'down' | 'leaving' | 'left';
  ledgersLeft?: number;
  heldUpBy?: string;
}

export const roles: readonly Role[] = ['zookeeper', 'bookie', 'broker', 'autorecovery'];
const daybook = ['node', '/daybook/packages/cli/bin/daybook.js'];
export const bookie = (ordinal: number): string => `daybook-bookie-${ordinal}`;
export const seconds = (sinceMs: number): string => `${((performance.now() - sinceMs) / 1_000).toFixed(0)} s`;

export const lines = (text: string): string[] => text.split('\n').filter((line) => line !== '');

/** Shortens repairs. */
export const testValues: Values = { 'autorecovery.config.openLedgerRereplicationGracePeriod': 2_000 };

/** What can never become right by waiting. */
export class Broken extends Error {}

/** A cluster in which rows are played one after the other, under a load that never stops. */
export class World {
  readonly cluster: Cluster;
  /** With which it was settled. */
  values: Values = {};
  #load: Load | undefined;
  #token: string | undefined;
  #round: Values = {};
  /** Still to be stored, for measurements. */
  #megabytes: number;

  constructor(cluster: Cluster, megabytes = 0) {
    this.cluster = cluster;
    this.#megabytes = megabytes;
  }

  get load(): Load {
    if (this.#load === undefined) throw new Error('nothing is published yet');
    return this.#load;
  }

  /** So many bookies that take entries, all data whole, and the load under way, whatever the row before left behind. */
  async settle(bookies: number, values: Values = {}): Promise<void> {
    const quick = { ...testValues, ...this.#round };
    this.values = { 'bookie.replicas': bookies, ...quick, ...values };
    await this.cluster.install(this.values);
    await this.cluster.scale('bookie', bookies);
    await this.serving(bookies);
    if (this.#megabytes > 0) await this.load.store({ ledgers: 20, megabytes: this.#megabytes });
    this.#megabytes = 0;
    // A bookie that was away has little, and could leave before anybody sees it.
    for (;;) {
      const records = await this.records();
      const counts = Array.from({ length: bookies }, (_, ordinal) => records.filter((record) => record.bookies.includes(bookie(ordinal))).length);
      if (Math.min(...counts) >= 6) break;
      await this.load.store({ ledgers: 8, megabytes: 8 });
    }
    await this.whole();
  }

  /** Waits for the rollout, and starts the load unless it is running. */
  async serving(bookies: number): Promise<void> {
    await this.until(`${bookies} bookies are writable`, 400_000, async () => (await this.isRolledOut()) && (await this.areWritable(bookies)));
    this.#load ??= await Load.start(this.cluster.url, await this.token());
  }

  /** After an outage in which publishes may fail, but nothing acknowledged may be lost. */
  async recovered(bookies: number): Promise<void> {
    await this.serving(bookies);
    await this.#publishing();
    this.load.writer.errors.splice(0);
    await this.whole();
    deepEqual(await this.#losses(this.load), []);
  }

  /** For two minutes after an outage, connection tracking still refuses the source ports that were refused during it. */
  #losses(load: Load): Promise<string[]> {
    return this.until('all topics can be read', 180_000, () => load.losses());
  }

  async #publishing(): Promise<void> {
    const sinceMs = performance.now();
    await this.until('new messages are acknowledged', 90_000, async () => this.load.writer.countSince(sinceMs) > 0);
  }

  /** An upgrade that changes every pod. */
  async upgradeAll(): Promise<void> {
    this.#round = { 'podAnnotations.round': `round-${Math.round(performance.now())}` };
    await this.cluster.install({ ...this.values, ...this.#round });
  }

  /** Every acknowledged message was read by somebody else, no publish failed, and no ledger is marked as under-replicated. */
  async whole(): Promise<void> {
    await this.#publishing();
    const count = this.load.writer.published.length;
    await this.until('every acknowledged message reaches the reader', 60_000, async () => this.load.missing(count) === 0);
    await this.until('no ledger is marked as under-replicated', 180_000, async () => (await this.marks()) === 0);
    if (this.load.writer.errors.length > 0) throw new Error(`publishes failed: ${this.load.writer.errors.slice(0, 3)}`);
  }

  /** Reads all that was ever acknowledged once more, from the beginning, and ends the load. */
  async finish(): Promise<void> {
    const load = this.#load;
    this.#load = undefined;
    if (load === undefined) return;
    load.stop();
    const losses = await this.#losses(load);
    if (losses.length > 0) throw new Error(`what was acknowledged is not there any more: ${losses.slice(0, 10).join('; ')}`);
  }

  /** An empty cluster: nothing installed, no volumes. */
  async clear(): Promise<void> {
    await this.finish();
    await this.discard();
  }

  /** As {@link clear}, without checking the messages. */
  async discard(): Promise<void> {
    this.#load?.stop();
    this.#load = undefined;
    await this.uninstall();
    await this.cluster.kubectl('delete', 'persistentvolumeclaims,secrets', '--all');
    this.#token = undefined;
  }

  async uninstall(): Promise<void> {
    await this.cluster.uninstall();
    await this.until('all pods are gone', 120_000, async () => (await Promise.all(roles.map((role) => this.cluster.pods(role)))).flat().length === 0);
  }

  /** Polls until `probe` finds something; rejects with what it waited for. */
  async until<T>(what: string, timeoutMs: number, probe: () => Promise<T | undefined | false>): Promise<T> {
    let failure: unknown;
    for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await pause(1_000)) {
      try {
        const found = await probe();
        if (found !== undefined && found !== false) return found;
        failure = undefined;
      } catch (error) {
        if (error instanceof Broken) throw error;
        // Somebody may be away for a moment; who stays away is named at the end.
        failure = error;
      }
    }
    throw new Error(`not within ${timeoutMs / 1_000} s: ${what}`, { cause: failure });
  }

  async isRolledOut(): Promise<boolean> {
    return (await Promise.all(roles.map((role) => this.cluster.isRolledOut(role)))).every(Boolean);
  }

  async areWritable(count: number): Promise<boolean> {
    const members = await this.members();
    return Array.from({ length: count }, (_, ordinal) => members.get(bookie(ordinal))?.state).every((state) => state === 'writable');
  }

  async members(): Promise<Map<string, Member>> {
    return new Map((await this.rest<Member[]>('bookies/members')).map((member) => [member.bookieId, member]));
  }

  async rest<T>(path: string, method = 'GET'): Promise<T> {
    const headers = { authorization: `Bearer ${await this.token()}` };
    const response = await fetch(`${this.cluster.url}/admin/v2/${path}`, { method, headers, signal: AbortSignal.timeout(10_000) });
    const body = await response.text();
    if (!response.ok) throw new Error(`${path} returned ${response.status}: ${body}`);
    return JSON.parse(body || 'null') as T;
  }

  /** Of the admin that the chart has made. */
  async token(): Promise<string> {
    this.#token ??= atob(await this.cluster.kubectl('get', 'secret', 'daybook-keys', '--output=jsonpath={.data.admin\\.token}'));
    return this.#token;
  }

  /** Ledgers that are marked for repair. */
  async marks(): Promise<number> {
    const [pod] = await this.cluster.pods('autorecovery');
    const status = JSON.parse(await this.cluster.get(pod?.name ?? '', 8001, '/status')) as { underReplicatedLedgers: number };
    return status.underReplicatedLedgers;
  }

  async metric(pod: string, port: number, name: string): Promise<number> {
    const value = new RegExp(`^${name}(?:{.*})? (.*)$`, 'm').exec(await this.cluster.get(pod, port, '/metrics'))?.[1];
    // It may only just be starting.
    if (value === undefined) throw new Error(`${pod} has no metric ${name}`);
    return Number(value);
  }

  /** Ledgers that name a bookie, by a listing of all records: it does not depend on what the auditor believes. */
  async ledgersOf(bookieId: string): Promise<number[]> {
    return (await this.records()).filter(({ bookies }) => bookies.includes(bookieId)).map(({ ledgerId }) => ledgerId);
  }

  /** Without the ledgers of cursors, which are replaced now and then. */
  async dataLedgersOf(bookieId: string): Promise<number[]> {
    return (await this.records()).filter(({ bookies, isCursor }) => bookies.includes(bookieId) && !isCursor).map(({ ledgerId }) => ledgerId);
  }

  async records(): Promise<{ ledgerId: number; ensembles: string[][]; bookies: string[]; isCursor: boolean }[]> {
    const printed = await this.daybook('shell', 'listledgers', '--meta', '--json');
    return lines(printed).map((line) => {
      const { ledgerId, segments, customMetadata } = JSON.parse(line) as {
        ledgerId: number;
        segments: { ensemble: string[] }[];
        customMetadata: object;
      };
      const ensembles = segments.map(({ ensemble }) => ensemble);
      return { ledgerId, ensembles, bookies: ensembles.flat(), isCursor: 'pulsar/cursor' in customMetadata };
    });
  }

  /** How many entries of a ledger this bookie alone can give; undefined when the ledger is deleted. */
  async copiesOn(bookieId: string, ledgerId: number): Promise<number | undefined> {
    try {
      return lines(await this.daybook('shell', 'readledger', String(ledgerId), '-b', bookieId, '--json')).length;
    } catch (error) {
      if (/there is no ledger/.test(String(error))) return undefined;
      // A bookie learns of a ledger with its first entry.
      if (/returned NO_LEDGER/.test(String(error))) return 0;
      throw error;
    }
  }

  /** Whether a client without the cluster's credentials is refused. */
  async protections(): Promise<{ bookies: boolean; metadata: boolean }> {
    const broker = (await this.cluster.pods('broker')).find(({ isTerminating }) => !isTerminating);
    const isRefused = (variable: string, refusal: RegExp): Promise<boolean> =>
      this.cluster.exec(broker?.name ?? '', ['env', '-u', variable, ...daybook, 'shell', 'bookieinfo']).then(
        () => false,
        (error) => refusal.test(String(error)) || Promise.reject(error),
      );
    return {
      bookies: await isRefused('DAYBOOK_CLUSTER_SECRET', /requires the cluster secret/),
      metadata: await isRefused('DAYBOOK_METADATA_CREDENTIALS', /requires the cluster's credentials/),
    };
  }

  /** A command in the pod of a broker. */
  async daybook(...words: string[]): Promise<string> {
    return await this.cluster.exec(await this.cluster.reachablePod('broker'), [...daybook, ...words]);
  }
}
