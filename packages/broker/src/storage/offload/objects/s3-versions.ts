import { DeleteObjectCommand, ListObjectVersionsCommand, type S3Client } from '@aws-sdk/client-s3';

/** How services refuse to list or delete versions: for lack of permission, because of Object Lock, or as unsupported. */
const refusalStatuses = [400, 403, 405, 501];
/** Errors with such a status that concern the request or its credentials, and say nothing about versions. */
const otherFailures = [
  'RequestTimeout',
  'RequestTimeTooSkewed',
  'ExpiredToken',
  'TokenRefreshRequired',
  'InvalidToken',
  'InvalidAccessKeyId',
  'SignatureDoesNotMatch',
  'AuthorizationHeaderMalformed',
];

export interface Bucket {
  readonly name: string;
  readonly client: S3Client;
  /** Sends a request, and repeats it after transient failures. */
  request<T>(action: string, send: (options: { abortSignal: AbortSignal }) => Promise<T>): Promise<T>;
}

interface Version {
  readonly id: string | undefined;
  readonly isMarker: boolean;
  readonly isLatest: boolean;
}

/** The service has refused a request about versions. Its message is the service's error code. */
export class VersionRefusal extends Error {}

/** Removes the versions of the deleted objects below `prefix` that are unwanted. Resolves with why one stays, and rejects with a {@link VersionRefusal} if they cannot be listed. */
export async function deleteVersions(bucket: Bucket, prefix: string, isUnwanted: (key: string) => boolean): Promise<string | undefined> {
  let obstacle: string | undefined;
  for await (const [key, versions] of deletedObjects(bucket, prefix)) {
    if (!isUnwanted(key)) continue;
    // The markers go last, so that no version reappears.
    for (const { id, isMarker } of versions.sort((a, b) => Number(a.isMarker) - Number(b.isMarker))) {
      const command = new DeleteObjectCommand({ Bucket: bucket.name, Key: key, VersionId: id });
      const outcome = await bucket.request(`delete a version of ${key}`, (options) => bucket.client.send(command, options).catch(asRefusal));
      if (!(outcome instanceof VersionRefusal)) continue;
      if (!isMarker)
        obstacle ??= `the bucket refuses to delete a version of ${key} (${outcome.message}): grant s3:DeleteObjectVersion, or wait for its Object Lock to end`;
      break;
    }
  }
  return obstacle;
}

/** The key of a deleted, unwanted object that still has a version with content. */
export async function keptVersion(bucket: Bucket, prefix: string, isUnwanted: (key: string) => boolean): Promise<string | undefined> {
  for await (const [key, versions] of deletedObjects(bucket, prefix)) if (isUnwanted(key) && versions.some(({ isMarker }) => !isMarker)) return key;
  return undefined;
}

/** The objects whose latest version is a delete marker, with all their versions. */
async function* deletedObjects(bucket: Bucket, prefix: string): AsyncGenerator<[string, Version[]]> {
  const open = new Map<string, Version[]>();
  for (let markers = {}, isLast = false; !isLast;) {
    const command = new ListObjectVersionsCommand({ Bucket: bucket.name, Prefix: prefix, ...markers });
    const page = await bucket.request(`list the versions of ${prefix}`, (options) => bucket.client.send(command, options).catch(asRefusal));
    if (page instanceof VersionRefusal) throw page;
    for (const [isMarker, listed] of [[false, page?.Versions] as const, [true, page?.DeleteMarkers] as const])
      for (const { Key = '', VersionId: id, IsLatest } of listed ?? []) {
        open.getOrInsertComputed(Key, () => []).push({ id, isMarker, isLatest: IsLatest === true });
      }
    isLast = !page?.IsTruncated;
    markers = { KeyMarker: page?.NextKeyMarker, VersionIdMarker: page?.NextVersionIdMarker };
    // The last key's versions may continue on the next page. MinIO's marker is not that key, but has a suffix.
    const lastKey = [...open.keys()].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))).at(-1);
    for (const [key, versions] of [...open]) {
      if (!isLast && key === lastKey) continue;
      open.delete(key);
      if (versions.some(({ isMarker }) => isMarker) && !versions.some(({ isMarker, isLatest }) => isLatest && !isMarker)) yield [key, versions];
    }
  }
}

function asRefusal(error: Error & { readonly $metadata?: { readonly httpStatusCode?: number } }): VersionRefusal | undefined {
  if (error.name === 'NoSuchVersion') return undefined;
  if (!refusalStatuses.includes(error.$metadata?.httpStatusCode ?? 0) || otherFailures.includes(error.name)) throw error;
  return new VersionRefusal(error.name);
}
