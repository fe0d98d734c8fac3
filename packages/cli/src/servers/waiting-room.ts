import type { Server, ServerResponse } from 'node:http';
import { clusterErrors, type MetadataStore, metadataErrors } from '@daybook/metadata';
import { outlastOldMembers } from '@daybook/metadata/internal';
import { openZooKeeperStore, TreeAccess } from '@daybook/metadata/zookeeper';
import { closeHttpServer } from '@daybook/runtime/internal';
import { createHttpServer } from '@daybook/runtime/real';
import { readCredentials } from '../common/key-files.ts';
import type { NodeParts } from '../members/node-parts.ts';

export interface WaitingRoomOptions extends Pick<NodeParts, 'clock' | 'logger' | 'httpCertificates' | 'metadataCertificates'> {
  host: string;
  port: number;
}

export interface MetadataConfig {
  readonly metadata: string;
  readonly metadataSessionTimeoutMs: number;
  readonly metadataStartTimeoutMs: number;
  readonly metadataCredentials?: string | undefined;
}

const firstLookMs = 300;
const probeTimeoutMs = 1_000;

/**
 * Answers HTTP in place of a process that cannot serve yet: it lives, and says what it waits for. Without it a process whose metadata store comes up late looks
 * dead to whoever watches it, and is ended and started again with growing pauses.
 */
export class WaitingRoom {
  readonly #options: WaitingRoomOptions;
  readonly #server: Server;
  #reason = 'starting';
  #rollbackReason: string | undefined;
  #isOpen = false;
  #opening: Promise<void> | undefined;

  constructor(options: WaitingRoomOptions) {
    this.#options = options;
    this.#server = createHttpServer(options.httpCertificates, (request, response) => {
      if (request.url === '/healthz') response.writeHead(200, plainText).end('ok\n');
      else if (request.url?.split('?')[0] === '/admin/v2/broker-stats/cluster/problems') void this.#diagnose(response);
      else if (request.url?.startsWith('/topics/') && request.headers.accept?.includes(eventsType)) askToReconnect(response);
      else response.writeHead(503, { ...plainText, 'retry-after': '1' }).end(`not ready: ${this.#reason}\n`);
    });
  }

  /** Connects, however late the store comes up: whole clusters are started in any order. Rejects with `METADATA_UNAVAILABLE` when the time is over. */
  async awaitMetadata(config: MetadataConfig, { isOwnTree = true } = {}): Promise<MetadataStore> {
    const { clock, logger, metadataCertificates: certificates } = this.#options;
    const opening = clock.after(firstLookMs, () => void this.#open());
    const credentials = readCredentials(config.metadataCredentials);
    const { metadata: url, metadataSessionTimeoutMs } = config;
    this.#reason = `waiting for the metadata store at ${url}`;
    const onRefused = (error: Error): void => logger.error({ url, error }, 'refusing to use the metadata store');
    const deadlineMs = clock.monoMs() + config.metadataStartTimeoutMs;
    try {
      for (;;) {
        try {
          const store = await openZooKeeperStore({ url, clock, credentials, certificates, metadataSessionTimeoutMs, onRefused });
          if (isOwnTree) void new TreeAccess({ store, clock, logger, credentials }).run();
          return store;
        } catch (error) {
          if (!metadataErrors.UNAVAILABLE.is(error) || clock.monoMs() >= deadlineMs) throw error;
          logger.warn({ url, error }, 'the metadata store is not responding; retrying');
        }
      }
    } finally {
      opening.cancel();
      this.#reason = 'starting';
    }
  }

  /** Waits for the registrations of killed members of an old release to expire. Rejects with `CLUSTER_MEMBER_TOO_OLD` if one runs. */
  async outlastOldMembers(store: MetadataStore, { isBroker }: { isBroker: boolean }): Promise<void> {
    const onWaiting = (obstacle: Error): Promise<void> => this.#show(obstacle.message, 'warn');
    await outlastOldMembers(store, { clock: this.#options.clock, isBroker, isReadyAt, onWaiting });
    this.#reason = 'starting';
  }

  /** Shows why the process cannot serve, and logs each new reason. */
  async waitFor(obstacle: Error): Promise<void> {
    if (clusterErrors.METADATA_OLDER.is(obstacle)) this.#rollbackReason = obstacle.message;
    const mayBeNewCluster = clusterErrors.NO_CLUSTER.is(obstacle);
    await this.#show(obstacle.message, mayBeNewCluster ? 'warn' : 'error');
  }

  /** Before the process listens on its port itself, and when it does not come to that. */
  async close(): Promise<void> {
    this.#opening ??= Promise.resolve();
    await this.#opening;
    if (!this.#isOpen) return;
    this.#isOpen = false;
    await closeHttpServer(this.#server);
  }

  async #show(reason: string, level: 'warn' | 'error'): Promise<void> {
    if (this.#reason !== reason) this.#options.logger[level]({}, `not ready: ${reason}`);
    this.#reason = reason;
    await this.#open();
  }

  /** Tells `daybook doctor` and an open console the reason that every other path gives. */
  async #diagnose(response: ServerResponse): Promise<void> {
    const { waitingReport } = await import('@daybook/broker/internal');
    const isRollback = this.#reason === this.#rollbackReason;
    const report = waitingReport(this.#reason, { isRollback, atMs: Math.round(this.#options.clock.wallMs()) });
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(report));
  }

  #open(): Promise<void> {
    const { host, port, logger } = this.#options;
    this.#opening ??= new Promise((resolve) => {
      this.#server.once('error', (error) => {
        logger.warn({ error, port }, 'cannot serve health checks while waiting for the metadata store');
        resolve();
      });
      this.#server.listen(port, host, () => {
        this.#isOpen = true;
        resolve();
      });
    });
    return this.#opening;
  }
}

/** A process that has taken over the address of a killed member is in its own waiting room, and so is not ready. */
async function isReadyAt(httpAddress: string): Promise<boolean> {
  try {
    const response = await fetch(`http://${httpAddress}/readyz`, { redirect: 'error', signal: AbortSignal.timeout(probeTimeoutMs) });
    await response.body?.cancel();
    return response.ok;
  } catch {
    return false;
  }
}

/** An `EventSource` gives up after any status but 200. The allowed origins are not known here, so the body says nothing about the cluster. */
function askToReconnect(response: ServerResponse): void {
  response
    .writeHead(200, { 'content-type': eventsType, 'cache-control': 'no-store', 'access-control-allow-origin': '*' })
    .end('retry: 1000\nevent: closed\ndata: {"reason":"the broker is not ready"}\n\n');
}

const eventsType = 'text/event-stream';
const plainText = { 'content-type': 'text/plain; charset=utf-8' };
