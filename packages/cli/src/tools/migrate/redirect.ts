import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '@daybook/client';
import { cliErrors } from '../../common/errors.ts';
import { ignoring } from '../backup/broker-calls.ts';
import type { ClusterUrls } from './record.ts';
import { Selection } from './selection.ts';
import { binarySchemes, checkedUrl, pathOf, type Sides } from './sides.ts';

export interface RedirectOptions {
  serviceUrl?: string[] | undefined;
  manual?: boolean | undefined;
}

interface ClusterMigration {
  readonly migrated?: boolean;
  readonly migratedClusterUrl?: ClusterUrls;
}

/** Pulsar refuses to load a topic of a marked namespace, even for its own admin API. */
export const isLockedOut = (error: unknown): boolean => error instanceof Error && /already migrated/.test(error.message);

/** Whether both send clients to the same cluster. */
function isSame(one: ClusterUrls = {}, other: ClusterUrls = {}): boolean {
  return (['brokerServiceUrl', 'brokerServiceUrlTls'] as const).some((field) => one[field] && one[field] === other[field]);
}

/** Pulsar's cluster migration: a topic of a marked namespace stops taking messages and sends its clients to the cluster's new URLs. */
export class Redirect {
  urls: ClusterUrls;
  /** How often Pulsar's topics look for the mark. */
  readonly checkSeconds: number;
  readonly #sides: Sides;
  readonly #path: string;
  readonly #isManual: boolean;
  readonly #hasGivenUrls: boolean;

  constructor(sides: Sides, { serviceUrl = [], manual = false }: RedirectOptions) {
    const given = serviceUrl.map((url) => checkedUrl('--service-url', url, binarySchemes));
    const { serviceUrl: plain, serviceUrlTls: tls, brokerServiceUrl, brokerServiceUrlTls } = sides.target.urls;
    const binary = (scheme: string, listed: string | undefined): string | undefined =>
      given.length === 0 ? listed : given.find((url) => url.startsWith(scheme));
    const urls = {
      serviceUrl: plain,
      serviceUrlTls: tls,
      brokerServiceUrl: binary('pulsar:', brokerServiceUrl),
      brokerServiceUrlTls: binary('pulsar+', brokerServiceUrlTls),
    };
    this.urls = Object.fromEntries(Object.entries(urls).filter(([, url]) => url));
    this.checkSeconds = Number(sides.source.config.clusterMigrationCheckDurationSeconds ?? 0);
    this.#sides = sides;
    this.#path = `clusters/${pathOf(sides.source.cluster)}/migrate`;
    this.#isManual = manual;
    this.#hasGivenUrls = given.length > 0;
  }

  get serviceUrls(): string[] {
    return [this.urls.brokerServiceUrl, this.urls.brokerServiceUrlTls].filter((url) => url !== undefined);
  }

  /** Undefined if the source can redirect the clients of this selection. */
  async whyNot(selection: Selection): Promise<string | undefined> {
    if (this.#isManual) return 'of --manual';
    if (selection.namesTopics) return 'Pulsar redirects only whole namespaces';
    if (!(this.checkSeconds > 0))
      return "Pulsar's clusterMigrationCheckDurationSeconds is not set. Set it to 1 and restart the brokers to have clients redirected";
    const { migratedClusterUrl: urls = {} } = await this.#stored();
    const isRecorded = isSame(this.#sides.record.get('source').urls, urls);
    if (isRecorded && !this.#hasGivenUrls) this.urls = this.#sides.record.get('source').urls as ClusterUrls;
    if (this.serviceUrls.length === 0) return "Daybook's address for clients is unknown. Give its pulsar:// URL with --service-url";
    const other = urls.brokerServiceUrl ?? urls.brokerServiceUrlTls;
    return other === undefined || isRecorded || isSame(this.urls, urls)
      ? undefined
      : `Pulsar already migrates to ${other}. If that is Daybook, give it with --service-url`;
  }

  async isMarked(namespace: string): Promise<boolean> {
    const policies = await this.#sides.source.calls.json<{ migrated?: boolean }>('GET', `namespaces/${pathOf(namespace)}`).catch(ignoring(404));
    return policies !== undefined && (policies.migrated === true || (await this.isClusterMarked()));
  }

  /** Whether a run has begun to cut the namespace over, or was about to. */
  isBegun(namespace: string): boolean {
    const { isCuttingOver, isMarked } = this.#sides.record.get('namespace', namespace);
    return (isCuttingOver ?? isMarked) === true;
  }

  /** The namespace is marked. The record must tell that from now on, because the mark may be lifted. */
  async beginCutOver(namespace: string): Promise<void> {
    await this.#sides.record.set('namespace', namespace, { isCuttingOver: true });
    await this.#holdCreation(namespace, true);
  }

  allowCreation(namespace: string): Promise<void> {
    return this.#holdCreation(namespace, false);
  }

  /** The whole cluster is marked, by somebody else. */
  async isClusterMarked(): Promise<boolean> {
    return this.checkSeconds > 0 && (await this.#stored()).migrated === true;
  }

  /** Does everything that must precede {@link mark}, without any effect on clients of the source. */
  async prepare(namespace: string): Promise<void> {
    const { source, record } = this.#sides;
    await record.set('namespace', namespace, { isMarked: true });
    await this.#holdCreation(namespace, true);
    const { migrated = false, migratedClusterUrl } = await this.#stored();
    if (!isSame(this.urls, migratedClusterUrl)) {
      await record.set('source', '', { urls: this.urls });
      await source.calls.json('POST', `${this.#path}?migrated=${migrated}`, this.urls);
    }
  }

  mark(namespace: string): Promise<void> {
    return this.#setMark(namespace, true);
  }

  async unmark(namespaces: readonly string[]): Promise<void> {
    for (const namespace of namespaces) await this.#setMark(namespace, false);
  }

  /** Undefined if the command can lift the namespace's mark. */
  async whyNotLift(namespace: string): Promise<Error | undefined> {
    if (!(await this.isClusterMarked())) return undefined;
    return cliErrors.NOT_DONE(`Pulsar cannot load the topics of ${namespace} while its whole cluster is marked: POST ${this.#path}?migrated=false`);
  }

  /** Runs `work` without the mark, so that Pulsar loads the namespace's topics. Those that have stopped taking messages stay so. */
  async lifted(namespace: string, work: () => Promise<void>): Promise<void> {
    await this.#setMark(namespace, false);
    try {
      // Brokers learn of the change through a watch.
      await sleep(200);
      await work();
    } finally {
      await this.#setMark(namespace, true);
    }
  }

  /** Removes the URLs that the command has stored, unless a marked namespace needs them. */
  async clearUrls(): Promise<void> {
    const { source, record } = this.#sides;
    const { migrated, migratedClusterUrl } = await this.#stored();
    if (migrated || !isSame((await record.refresh('source')).urls, migratedClusterUrl)) return;
    for (const namespace of [...(await new Selection({}).namespacesIn(source.calls)).values()].flat())
      if (namespace.split('/').length === 2 && (await this.isMarked(namespace))) return;
    // Another run may be about to set a mark.
    for (const namespace of record.names('namespace')) if ((await record.refresh('namespace', namespace)).isMarked) return;
    await source.calls.json('POST', `${this.#path}?migrated=false`, {});
    await record.set('source', '', { urls: undefined });
  }

  async #stored(): Promise<ClusterMigration> {
    const isAbsent = (error: unknown): boolean => error instanceof ClientError && [404, 405].includes(error.status ?? 0);
    return (
      (await this.#sides.source.calls
        .json<ClusterMigration>('GET', this.#path)
        .catch((error: unknown) => (isAbsent(error) ? {} : Promise.reject(error)))) ?? {}
    );
  }

  /** A redirected client must not create a topic on the target ahead of its copy. */
  async #holdCreation(namespace: string, isHeld: boolean): Promise<void> {
    await this.#sides.target.calls.json('PUT', `backup/namespaces/${pathOf(namespace)}/cut-over`, isHeld).catch(ignoring(404));
  }

  async #setMark(namespace: string, isMarked: boolean): Promise<void> {
    await this.#sides.source.calls.json('POST', `namespaces/${pathOf(namespace)}/migration`, isMarked).catch(ignoring(404));
  }
}
