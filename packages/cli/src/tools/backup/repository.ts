import { randomBytes } from 'node:crypto';
import { backupErrors, type Definitions, type TopicEnd, type TopicStart } from '@daybook/broker/backup';
import type { ListedObject, ObjectContent, ObjectStore, WrittenObject } from '@daybook/broker/objects';
import { EntryObject, objectErrors, openObjectStore, writeEntryObject } from '@daybook/broker/objects';
import type { Position } from '@daybook/proto';
import { typedPath } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';

/** An object with entries of one topic. Its key is relative to the repository. Persisted. */
export interface Segment extends WrittenObject {
  /**
   * `log` segments are final, and later backups reuse them. A `tail` lacks the entries of open transactions. The entries of `keys` are
   * not messages, but the idempotency keys of trimmed ones.
   */
  readonly kind: 'compacted' | 'log' | 'tail' | 'keys';
  readonly last: Position;
  /** The CRC-32C of the last entry. */
  readonly lastChecksum: number;
}

/** The description in a segment's object, with which a later backup continues an interrupted one. Persisted. */
export interface SegmentLabel extends Pick<Segment, 'kind' | 'last' | 'lastChecksum'> {
  readonly backup: string;
  readonly topic: string;
  /* Release 0.3.0 wrote only `backup`, `topic` and `kind`. */
  readonly clusterId: string | undefined;
  readonly created: string;
  /** It has all of the topic's committed entries after this position, up to `last`. */
  readonly after: Position;
}

export interface DescribedSegment {
  readonly segment: Segment;
  readonly after: Position;
  readonly source: { readonly clusterId: string | undefined; readonly topics: readonly [{ name: string; created: string }] };
}

/** Persisted. */
export interface TopicBackup extends TopicStart, Pick<TopicEnd, 'properties' | 'sequenceIds' | 'isTerminated'> {
  readonly name: string;
  readonly segments: readonly Segment[];
}

/** Written last: a backup without one does not exist. Persisted. */
export interface Manifest {
  readonly id: string;
  readonly definitions: Definitions;
  readonly topics: readonly TopicBackup[];
}

export interface LocationOptions {
  s3Endpoint?: string;
  s3Region?: string;
}

const manifestVersion = 1;
/** Of a manifest. Segments are much smaller. */
const objectBytesMax = 512 * 1024 * 1024;
/** Other keys in the same place are never read or deleted. */
const ownKey = /^(?:manifests|data)\/(\d{8}T\d{9}Z-[0-9a-f]{4})(?:-\d+)?$/;

/** Ids sort by time. */
export function backupIdAt(timeMs: number): string {
  return `${new Date(timeMs).toISOString().replace(/[-:.]/g, '')}-${randomBytes(2).toString('hex')}`;
}

/** The backup that wrote one of the repository's own keys. */
export function backupIdOf(key: string): string {
  return ownKey.exec(key)?.[1] as string;
}

export function isDamage(error: unknown): boolean {
  return objectErrors.CORRUPT.is(error) || objectErrors.NOT_FOUND.is(error);
}

export function segmentsOf({ topics }: Manifest): Segment[] {
  return topics.flatMap(({ segments }) => segments);
}

/** The backups in one folder or bucket prefix: `manifests/ID` and `data/ID-NUMBER`. */
export class Repository {
  readonly location: string;
  readonly #store: ObjectStore;
  readonly #prefix: string;

  constructor(store: ObjectStore, prefix = '') {
    this.location = prefix === '' ? store.location : `${store.location}/${prefix}`;
    this.#store = store;
    this.#prefix = prefix === '' ? '' : `${prefix}/`;
  }

  static async open(
    location: string,
    { s3Endpoint: endpoint, s3Region: region }: LocationOptions,
    onRetry?: (error: Error) => void,
  ): Promise<Repository> {
    const [, bucket, prefix] = /^s3:\/\/([^/]+)\/*(.*?)\/*$/i.exec(location) ?? [];
    if (endpoint !== undefined && !/^https?:\/\/[^/]/.test(endpoint)) throw cliErrors.USAGE('--s3-endpoint must start with http:// or https://');
    if (bucket !== undefined) return new Repository(await openObjectStore({ bucket, endpoint, region, onRetry }), prefix);
    const folder = typedPath(location);
    if (folder === '' || /^\w{2,}:\//.test(folder)) throw cliErrors.USAGE(`"${location}" is neither a folder nor s3://BUCKET/PREFIX`);
    if ((endpoint ?? region) !== undefined) throw cliErrors.USAGE('--s3-endpoint and --s3-region need a location that starts with s3://');
    return new Repository(await openObjectStore({ folder }));
  }

  /** Of complete backups, oldest first. */
  async ids(): Promise<string[]> {
    return [...(await this.sizes('manifests/')).keys()].map((key) => key.slice('manifests/'.length)).sort();
  }

  /** The size of each object whose key starts with `prefix`. */
  async sizes(prefix: string): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for await (const { key, bytes } of this.#store.list(this.#prefix + prefix)) {
      const relative = key.slice(this.#prefix.length);
      if (ownKey.test(relative)) sizes.set(relative, bytes);
    }
    return sizes;
  }

  async manifest(id: string): Promise<Manifest> {
    const key = `manifests/${id}`;
    const bytes = (await this.sizes(key)).get(key);
    if (bytes === undefined) throw backupErrors.NOT_FOUND(this.location, `complete backup ${id}`);
    if (bytes > objectBytesMax) throw objectErrors.CORRUPT(key, `it has ${bytes} bytes, and a manifest has at most 512 MiB`);
    const { description } = await EntryObject.open(this.#store, { key: this.#prefix + key, bytes });
    if (description.id !== id) throw objectErrors.CORRUPT(key, 'it is not the manifest of this backup');
    if (description.version !== manifestVersion) throw objectErrors.NEWER_FORMAT(key, Number(description.version));
    return description as unknown as Manifest;
  }

  async commit(manifest: Manifest): Promise<void> {
    const sizes = await this.sizes('data/');
    for (const { key, bytes } of segmentsOf(manifest)) if (sizes.get(key) !== bytes) throw objectErrors.NOT_FOUND(key);
    await this.write(`manifests/${manifest.id}`, { description: { version: manifestVersion, ...manifest }, batches: [] });
  }

  async write(key: string, content: ObjectContent): Promise<WrittenObject> {
    return { ...(await writeEntryObject(this.#store, this.#prefix + key, content)), key };
  }

  read(object: WrittenObject): Promise<EntryObject> {
    return EntryObject.open(this.#store, { ...object, key: this.#prefix + object.key });
  }

  /** Undefined if the object is damaged or has no complete label. */
  async describeSegment({ key, bytes }: ListedObject): Promise<DescribedSegment | undefined> {
    if (bytes > objectBytesMax) return undefined;
    const object = await EntryObject.open(this.#store, { key: this.#prefix + key, bytes }).catch((error: unknown) =>
      isDamage(error) || objectErrors.NEWER_FORMAT.is(error) ? undefined : Promise.reject(error),
    );
    if (object?.description.after === undefined) return undefined;
    const { topic: name, created, clusterId, after, kind, last, lastChecksum } = object.description as unknown as SegmentLabel;
    const entriesCount = object.blocks.reduce((sum, block) => sum + block.entriesCount, 0);
    const segment = { key, bytes, checksum: object.checksum, entriesCount, kind, last, lastChecksum };
    return { segment, after, source: { clusterId, topics: [{ name, created }] } };
  }

  delete(key: string): Promise<void> {
    return this.#store.delete(this.#prefix + key);
  }

  /** Aborts the unfinished uploads of the backups that `isAbandoned` accepts. */
  async abortUploads(isAbandoned: (id: string) => boolean): Promise<void> {
    for await (const upload of this.#store.unfinishedUploads(this.#prefix)) {
      const key = upload.key.slice(this.#prefix.length);
      if (ownKey.test(key) && isAbandoned(backupIdOf(key))) await this.#store.abortUpload(upload);
    }
  }

  close(): void {
    this.#store.close();
  }
}
