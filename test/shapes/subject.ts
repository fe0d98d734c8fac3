import { setTimeout as sleep } from 'node:timers/promises';
import { Client, type ClientError } from '@daybook/client';
import type { TwoBrokers } from './cluster.ts';
import type { Change, Settings, Shape } from './program.ts';

export const dayMs = 24 * 60 * 60 * 1000;
/** How long a correct broker may take for anything, on a busy machine. */
export const patienceMs = Number(process.env.SHAPES_PATIENCE_MS ?? 20_000);
const partitionsMax = 5;

interface Stats {
  readonly storageSize: number;
  readonly subscriptions: Record<string, { readonly backlogMessages: number; readonly durable: boolean; readonly consumers: readonly object[] }>;
}

interface Segment {
  readonly segmentId: number;
  readonly state: string;
  readonly hashRange: { readonly start: number };
}

/** Polls until `faultOf` finds nothing wrong, and otherwise throws its last finding. */
export async function eventually(faultOf: () => Promise<string | undefined> | string | undefined): Promise<void> {
  const deadlineMs = performance.now() + patienceMs;
  for (let pauseMs = 2; ; pauseMs = Math.min(200, 2 * pauseMs)) {
    const fault = await faultOf();
    if (fault === undefined) return;
    if (performance.now() > deadlineMs) throw new Error(fault);
    await sleep(pauseMs);
  }
}

/** Lets frames that are in flight arrive. All parties share this event loop, so its turns count, and not the time. */
export async function letFramesArrive(): Promise<void> {
  for (let turn = 0; turn < 12; turn++) await sleep(1);
}

let tenantsCount = 0;

/** The topic under test, in a tenant of its own. Only this class knows its shape. */
export class Subject {
  readonly client: Client;
  readonly tenant = `tenant${tenantsCount++}`;
  readonly name = `persistent://${this.tenant}/ns/topic`;
  readonly path = `persistent/${this.tenant}/ns/topic`;
  shape: Shape;
  readonly #cluster: TwoBrokers;
  readonly #scalablePath = `scalable/${this.tenant}/ns/topic`;
  #partitionsCount = 2;

  constructor(cluster: TwoBrokers, shape: Shape) {
    this.#cluster = cluster;
    this.shape = shape;
    this.client = new Client({ url: cluster.urls, timeoutMs: patienceMs });
  }

  async create({ retention, expiry, hasSubscriptionExpiry, isCompacted }: Settings): Promise<void> {
    const namespace = `namespaces/${this.tenant}/ns`;
    const limitSeconds = (1.5 * dayMs) / 1000;
    await this.rest('PUT', `tenants/${this.tenant}`, { allowedClusters: await this.rest('GET', 'clusters') });
    await this.rest('PUT', namespace);
    const retentionTimeInMinutes = retention === 'limited' ? limitSeconds / 60 : -1;
    const limits = retention ? { retentionTimeInMinutes, retentionSizeInMB: -1 } : { retentionTimeInMinutes: 0, retentionSizeInMB: 0 };
    await this.rest('POST', `${namespace}/retention`, limits);
    if (expiry === 'ttl') await this.rest('POST', `${namespace}/messageTTL`, limitSeconds);
    const quota = { limitTime: limitSeconds - 60, policy: 'consumer_backlog_eviction' };
    if (expiry === 'backlogQuota') await this.rest('POST', `${namespace}/backlogQuota?backlogQuotaType=message_age`, quota);
    if (hasSubscriptionExpiry) await this.rest('POST', `${namespace}/subscriptionExpirationTime`, 12 * 60);
    if (isCompacted) await this.rest('PUT', `${namespace}/compactionThreshold`, 1_000_000);
    if (this.shape === 'plain') await this.rest('PUT', this.path);
    else if (this.shape === 'partitioned') await this.rest('PUT', `${this.path}/partitions`, this.#partitionsCount);
    else await this.rest('PUT', this.#scalablePath);
  }

  /** Repeats a request for as long as the broker asks for that. */
  async rest<T>(method: string, path: string, body?: unknown): Promise<T> {
    let result: unknown;
    await eventually(async () => {
      try {
        result = await this.client.admin.call(method, path.startsWith('/') ? path : `/admin/v2/${path}`, body);
        return undefined;
      } catch (error) {
        const { status, code, message } = error as ClientError;
        if (status === 503 || code === 'UNREACHABLE') return `a request keeps failing: ${method} ${path}: ${message}`;
        throw Object.assign(new Error(`${method} was refused with ${status}: ${path}: ${message}`), { status });
      }
    });
    return result as T;
  }

  stats(): Promise<Stats> {
    return this.rest<Stats>('GET', `${this.path}/${this.shape === 'plain' ? 'stats' : 'partitioned-stats'}`);
  }

  terminate(): Promise<unknown> {
    return this.rest('POST', `${this.path}/terminate${this.shape === 'partitioned' ? '/partitions' : ''}`);
  }

  async compact(): Promise<void> {
    await this.rest('PUT', `${this.path}/compaction`);
    const stats = (await this.stats()) as { partitions?: object };
    for (const name of Object.keys(stats.partitions ?? { [this.name]: 0 }))
      await eventually(async () => {
        const { status, lastError } = await this.rest<{ status: string; lastError: string }>('GET', `${name.replace('://', '/')}/compaction`);
        return status === 'RUNNING' || status === 'ERROR' ? `compaction has not succeeded: ${status} ${lastError}` : undefined;
      });
  }

  /** Whether the change adds partitions. */
  grows({ op }: Change): boolean {
    return op === 'split' && this.shape === 'partitioned' && this.#partitionsCount < partitionsMax;
  }

  /** Whether connected clients may get their unacknowledged messages again. */
  redelivers({ op }: Change): boolean {
    return op === 'unload' || op === 'kill';
  }

  async change(change: Change): Promise<void> {
    const { op, pick } = change;
    if (op === 'unload') await this.rest('PUT', `${this.path}/unload`);
    else if (op === 'trim') await this.rest('POST', `${this.path}/trim`);
    else if (op === 'kill') await this.#cluster.kill(pick % 2);
    else if (op === 'offload') await this.rest('PUT', `${this.path}/offload?keepBytes=0`, { ledgerId: Number.MAX_SAFE_INTEGER }).catch(unlessRunning);
    else if (this.grows(change)) await this.rest('POST', `${this.path}/partitions`, ++this.#partitionsCount);
    else if (op === 'convert' && this.shape === 'partitioned') {
      await this.rest('POST', `${this.#scalablePath}/migrate`);
      this.shape = 'scalable';
    } else if (op !== 'convert' && this.shape === 'scalable') {
      const { segments } = await this.rest<{ segments: Record<string, Segment> }>('GET', this.#scalablePath);
      const active = Object.values(segments).filter(({ state }) => state === 'ACTIVE');
      const ids = active.sort((a, b) => a.hashRange.start - b.hashRange.start).map(({ segmentId }) => segmentId);
      const at = pick % Math.max(1, ids.length - 1);
      const how = op === 'merge' && ids.length > 1 ? `merge/${ids[at]}/${ids[at + 1]}` : `split/${ids[pick % ids.length]}`;
      await this.rest('POST', `${this.#scalablePath}/${how}`);
    }
  }

  async delete(): Promise<void> {
    await this.client.close({ timeoutMs: 100 });
    await this.rest('DELETE', `tenants/${this.tenant}?force=true`);
  }
}

function unlessRunning(error: { status?: number }): void {
  if (error.status !== 409) throw error;
}
