import type { Watch } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import { recentValues } from '@daybook/runtime/internal';
import type { Schema } from '../../common/contract/schemas.ts';
import { inWorker } from '../../common/workers/in-worker.ts';
import { replicationErrors } from './errors.ts';
import { serverErrorOf } from './remote/errors.ts';
import type { RemoteProducer } from './remote-link.ts';
import type { ReplicationHost } from './replication-host.ts';

/** Clients can name any version, so the cache needs a bound. */
const cachedVersionsMax = 1000;

/** Registers a topic's schemas in one remote cluster, and remembers their version numbers there. */
export class RemoteSchemas {
  readonly #host: ReplicationHost;
  readonly #topic: TopicName;
  /** Remote versions by local version. Empty: the entry goes without one. */
  #versions = recentValues<Uint8Array, number>(cachedVersionsMax);
  #watch: Watch | undefined;

  constructor(host: ReplicationHost, topic: TopicName) {
    this.#host = host;
    this.#topic = topic;
  }

  knownVersion(localVersion: number): Uint8Array | undefined {
    return this.#versions.get(localVersion);
  }

  /** A version that this cluster does not have describes nothing, and the remote's version of that number is another schema. */
  async register(producer: RemoteProducer, localVersion: number): Promise<void> {
    this.#watch ??= this.#host.schemas.watch(this.#topic, () => {
      this.#versions = recentValues(cachedVersionsMax);
    });
    // If the schemas change meanwhile, the watch replaces this map, so a stale result is not cached.
    const versions = this.#versions;
    const schema = await this.#host.schemas.find(this.#topic, localVersion);
    try {
      const version = hasDefinition(schema) ? await this.#registerInOrder(producer, schema, localVersion) : new Uint8Array(0);
      versions.set(localVersion, version);
    } catch (error) {
      throw serverErrorOf(error) === undefined ? error : replicationErrors.SCHEMA_REFUSED(localVersion, (error as Error).message);
    }
  }

  close(): void {
    this.#watch?.stop();
  }

  /** The remote checks a schema against those before it, so the earlier versions go first, whether or not a message has used them yet. */
  async #registerInOrder(producer: RemoteProducer, schema: Schema, localVersion: number): Promise<Uint8Array> {
    const { schemas } = this.#host;
    const latest = localVersion === 0 ? undefined : await producer.latestSchema();
    // A version before the remote's latest would become the one that the next version is checked against.
    const reachedVersion = (latest && (await schemas.versionOf(this.#topic, latest))) ?? -1;
    for (let version = await this.#firstOfSeries(schema, localVersion, reachedVersion); version < localVersion; version++) {
      const earlier = await schemas.find(this.#topic, version);
      if (!hasDefinition(earlier)) continue;
      // Only a message that uses a refused version has to wait for it.
      await producer.schemaVersion(earlier).catch((error: unknown) => serverErrorOf(error) === 'IncompatibleSchema' || Promise.reject(error));
    }
    return producer.schemaVersion(schema);
  }

  /** A series ends at a deletion, and at a change that no strategy allows: a remote with the version before it would refuse the rest. */
  async #firstOfSeries(schema: Schema, localVersion: number, reachedVersion: number): Promise<number> {
    const { schemas, clock } = this.#host;
    const work = { clock, owner: this.#topic.tenant };
    let first = localVersion;
    for (let later = schema; first - 1 > reachedVersion; first--) {
      const earlier = await schemas.find(this.#topic, first - 1);
      if (!hasDefinition(earlier)) break;
      const isRefusedBy = async (strategy: 'BACKWARD' | 'FORWARD'): Promise<boolean> =>
        (await inWorker(work, 'objectionTo', later, [earlier], strategy).catch(String)) !== undefined;
      if ((await isRefusedBy('BACKWARD')) && (await isRefusedBy('FORWARD'))) break;
      later = earlier;
    }
    return first;
  }
}

function hasDefinition<S extends Schema>(schema: S | undefined): schema is S {
  return schema !== undefined && schema.type !== 'NONE' && schema.type !== 'BYTES';
}
