import { createHash } from 'node:crypto';
import { finished, type Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { Backoff } from '@daybook/runtime';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { loadConfig, NODE_REGION_CONFIG_FILE_OPTIONS, NODE_REGION_CONFIG_OPTIONS } from '@smithy/core/config';
import { type ByteRange, type Chunks, checkKey, type ListedObject, type ObjectStore, objectErrors, type UnfinishedUpload } from './object-store.ts';
import { type Bucket, deleteVersions, keptVersion, VersionRefusal } from './s3-versions.ts';

export interface S3Options {
  readonly bucket: string;
  /** Default: from the AWS environment or profile. With an endpoint, us-east-1 if they have none. */
  readonly region?: string | undefined;
  /** The URL of an S3-compatible service, which is addressed in path style. */
  readonly endpoint?: string | undefined;
  /** Default: the AWS SDK's credential chain. */
  readonly credentials?: { readonly accessKeyId: string; readonly secretAccessKey: string } | undefined;
  /** For one attempt at a request, including its body. Completing a multipart upload may take 15 times as long. Default: 60 s. */
  readonly requestTimeoutMs?: number | undefined;
  /** How long a request is repeated while the service throttles, fails, stalls or breaks connections. Default: 10 minutes. */
  readonly retryForMs?: number | undefined;
  /** Called before each such repetition. */
  readonly onRetry?: ((error: Error) => void) | undefined;
  /** Skips the SHA-256 of each uploaded part, which blocks the event loop. For callers that verify what they upload. */
  readonly skipsPartHashes?: boolean | undefined;
  /** Objects per page of a listing. Default: the service's limit. */
  readonly pageSize?: number | undefined;
}

/** S3 allows 10,000 parts, so an object holds up to 78 GiB. */
const partBytes = 8 * 1024 * 1024;
/** Short, because a broker that is shutting down waits for it. */
const abortTimeoutMs = 2_000;

/** Amazon S3 may need several minutes to join the parts. */
const completionTimeoutFactor = 15;
const transientCodes = [
  'SlowDown',
  'InternalError',
  'ServiceUnavailable',
  'RequestTimeout',
  'ExpiredToken',
  'TokenRefreshRequired',
  'ECONNRESET',
  'EPIPE',
  'ETIMEDOUT',
];
const clock = new RealClock();
const random = new RealRandom();

type SdkError = NodeJS.ErrnoException & { readonly $metadata?: { readonly httpStatusCode?: number } };
type Send<T> = (options: { abortSignal: AbortSignal }) => Promise<T>;

export class S3Store implements ObjectStore {
  readonly location: string;
  readonly #client: S3Client;
  readonly #bucket: string;
  readonly #timeoutMs: number;
  readonly #pageSize: number | undefined;
  readonly #retryForMs: number;
  readonly #onRetry: S3Options['onRetry'];
  /** Until then, silence more likely means a wrong address than an outage. */
  #hasResponded = false;
  #isVersioned = false;

  constructor(options: S3Options) {
    const { bucket, endpoint, credentials, region, pageSize, skipsPartHashes, requestTimeoutMs = 60_000, retryForMs = 600_000 } = options;
    this.#retryForMs = retryForMs;
    this.#onRetry = options.onRetry;
    this.location = `s3://${bucket}`;
    this.#bucket = bucket;
    this.#pageSize = pageSize;
    this.#timeoutMs = requestTimeoutMs;
    // The warning concerns future SDK versions, and would break up the JSON log.
    process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED ??= 'true';
    this.#client = new S3Client({
      ...(endpoint && { endpoint, forcePathStyle: true, region: configuredRegion() }),
      ...(region && { region }),
      ...(credentials && { credentials: { ...credentials } }),
      // Many compatible services reject the optional checksums. Uploads carry Content-MD5, which Object Lock requires.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    });
    if (!skipsPartHashes) return;
    this.#client.middlewareStack.add(
      (next) => (args) => {
        if ('PartNumber' in args.input) (args.request as { headers: Record<string, string> }).headers['x-amz-content-sha256'] = 'UNSIGNED-PAYLOAD';
        return next(args);
      },
      { step: 'build' },
    );
  }

  async put(key: string, chunks: Chunks, stop?: AbortSignal): Promise<void> {
    const target = this.#target(key);
    const client = this.#client;
    const write = <T>(send: Send<T>): Promise<T> => this.#request(`write ${key}`, stop, send);
    const Parts: CompletedPart[] = [];
    let UploadId: string | undefined;
    try {
      for await (const { body: Body, md5: ContentMD5, isLast } of partsOf(chunks)) {
        if (isLast && UploadId === undefined) {
          await write((options) => client.send(new PutObjectCommand({ ...target, Body, ContentMD5 }), options));
          return;
        }
        UploadId ??= (await write((options) => client.send(new CreateMultipartUploadCommand(target), options))).UploadId;
        const PartNumber = Parts.length + 1;
        const { ETag } = await write((options) => client.send(new UploadPartCommand({ ...target, UploadId, PartNumber, Body, ContentMD5 }), options));
        Parts.push({ PartNumber, ETag });
        if (isLast) await this.#complete({ key, id: UploadId as string }, Parts, Body, stop);
      }
    } catch (error) {
      if (UploadId !== undefined) await this.abortUpload({ key, id: UploadId }, AbortSignal.timeout(abortTimeoutMs)).catch(() => undefined);
      throw error;
    }
  }

  async get(key: string, range?: ByteRange, stop?: AbortSignal): Promise<Buffer> {
    const command = new GetObjectCommand({ ...this.#target(key), Range: range && `bytes=${range.offset}-${range.offset + range.bytes - 1}` });
    const found = await this.#request(`read ${key}`, stop, async (options) => {
      try {
        const { Body } = await this.#client.send(command, options);
        return await collect(Body as Readable);
      } catch (error) {
        return (error as Error).name === 'InvalidRange' ? Buffer.alloc(0) : ignoring('NoSuchKey')(error as Error);
      }
    });
    if (found === undefined) throw objectErrors.NOT_FOUND(key);
    return found;
  }

  async *list(prefix: string, stop?: AbortSignal): AsyncGenerator<ListedObject> {
    let ContinuationToken: string | undefined;
    do {
      const command = new ListObjectsV2Command({ Bucket: this.#bucket, Prefix: prefix, MaxKeys: this.#pageSize, ContinuationToken });
      const page = await this.#request(`list ${this.location}/${prefix}`, stop, (options) => this.#client.send(command, options));
      for (const { Key = '', Size = 0 } of page.Contents ?? []) yield { key: Key, bytes: Size };
      ContinuationToken = page.NextContinuationToken;
    } while (ContinuationToken);
  }

  async delete(key: string, stop?: AbortSignal): Promise<void> {
    if (!(await this.#hide(key, stop))) return;
    // What the service refuses to delete is left to the bucket's lifecycle rules, and to `eraseVersions`.
    await deleteVersions(this.#versioned(stop), key, (other) => other === key).catch((error: unknown) => {
      if (!(error instanceof VersionRefusal)) throw error;
    });
  }

  async eraseVersions(prefix: string, isUnwanted: (key: string) => boolean, stop?: AbortSignal): Promise<string | undefined> {
    const bucket = this.#versioned(stop);
    try {
      const obstacle = await deleteVersions(bucket, prefix, isUnwanted);
      const kept = obstacle === undefined ? await keptVersion(bucket, prefix, isUnwanted) : undefined;
      return kept === undefined ? obstacle : `the bucket keeps a version of ${kept}, although it has accepted its deletion`;
    } catch (error) {
      if (!(error instanceof VersionRefusal)) throw error;
      // A bucket without versions needs no permission for them. One with versions marks even the deletion of a missing object.
      if (!this.#isVersioned && !(await this.#hide(`${prefix}version-probe`, stop))) return undefined;
      return `the bucket keeps versions of deleted objects, and refuses to list them (${error.message}): grant s3:ListBucketVersions and s3:DeleteObjectVersion`;
    }
  }

  /** Deletes an object. True if the bucket is versioned, so that this has only hidden it. */
  async #hide(key: string, stop: AbortSignal | undefined): Promise<boolean> {
    const command = new DeleteObjectCommand(this.#target(key));
    const deleted = await this.#request(`delete ${key}`, stop, (options) => this.#client.send(command, options).catch(ignoring('NoSuchKey')));
    this.#isVersioned ||= deleted?.DeleteMarker === true;
    return deleted?.DeleteMarker === true;
  }

  async *unfinishedUploads(prefix: string, stop?: AbortSignal): AsyncGenerator<UnfinishedUpload> {
    for (let markers = {}; ;) {
      const command = new ListMultipartUploadsCommand({ Bucket: this.#bucket, Prefix: prefix, ...markers });
      const page = await this.#request(`list the uploads of ${prefix}`, stop, (options) => this.#client.send(command, options));
      for (const { Key = '', UploadId = '' } of page.Uploads ?? []) yield { key: Key, id: UploadId };
      if (!page.IsTruncated) return;
      markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
  }

  async abortUpload({ key, id }: UnfinishedUpload, stop?: AbortSignal): Promise<void> {
    const command = new AbortMultipartUploadCommand({ ...this.#target(key), UploadId: id });
    await this.#request(`abort the upload of ${key}`, stop, (options) => this.#client.send(command, options).catch(ignoring('NoSuchUpload')));
  }

  close(): void {
    this.#client.destroy();
  }

  #target(key: string): { Bucket: string; Key: string } {
    checkKey(key);
    return { Bucket: this.#bucket, Key: key };
  }

  async #complete({ key, id }: UnfinishedUpload, Parts: CompletedPart[], lastPart: Buffer, stop: AbortSignal | undefined): Promise<void> {
    const command = new CompleteMultipartUploadCommand({ ...this.#target(key), UploadId: id, MultipartUpload: { Parts } });
    const send: Send<unknown> = (options) => this.#client.send(command, options).catch(ignoring('NoSuchUpload'));
    if ((await this.#request(`write ${key}`, stop, send, this.#timeoutMs * completionTimeoutFactor)) !== undefined) return;
    // Either the upload was aborted, or an attempt whose response was lost has completed it.
    const range = { offset: (Parts.length - 1) * partBytes, bytes: lastPart.length + 1 };
    const stored = await this.get(key, range, stop).catch((error: Error) => (objectErrors.NOT_FOUND.is(error) ? undefined : Promise.reject(error)));
    if (!stored?.equals(lastPart)) throw objectErrors.STORE_FAILED(`write ${key}`, 'the upload was aborted');
  }

  #versioned(stop: AbortSignal | undefined): Bucket {
    return { name: this.#bucket, client: this.#client, request: (action, send) => this.#request(action, stop, send) };
  }

  /** Within each attempt, the SDK makes up to three quick ones of its own. */
  async #request<T>(action: string, stop: AbortSignal | undefined, send: Send<T>, timeoutMs = this.#timeoutMs): Promise<T> {
    const backoff = new Backoff({ random, delayMsMin: 500, delayMsMax: 10_000 });
    for (let giveUpAtMs: number | undefined; ;) {
      const request = new AbortController();
      const cancel = (): void => request.abort('cancelled');
      const timer = setTimeout(() => request.abort(`no response within ${timeoutMs} ms`), timeoutMs);
      stop?.addEventListener('abort', cancel);
      if (stop?.aborted) cancel();
      try {
        const result = await send({ abortSignal: request.signal });
        this.#hasResponded = true;
        return result;
      } catch (error) {
        // The cause is dropped: the SDK's errors can carry the signed request, and errors are logged.
        const { name, message, code = name } = error as SdkError;
        const { aborted, reason } = request.signal;
        const failure = objectErrors.STORE_FAILED(action, aborted ? reason : `${code}: ${message}`);
        giveUpAtMs ??= clock.monoMs() + this.#retryForMs;
        if (stop?.aborted || clock.monoMs() >= giveUpAtMs || !(aborted ? this.#hasResponded : isTransient(error as SdkError))) throw failure;
        this.#onRetry?.(failure);
      } finally {
        clearTimeout(timer);
        stop?.removeEventListener('abort', cancel);
      }
      await clock.sleep(backoff.nextDelayMs(), stop);
    }
  }
}

/** Unlike the SDK's default, it never asks the instance metadata service, whose region says nothing about another endpoint. */
function configuredRegion(): () => Promise<string> {
  return loadConfig({ ...NODE_REGION_CONFIG_OPTIONS, default: 'us-east-1' }, NODE_REGION_CONFIG_FILE_OPTIONS);
}

function isTransient({ name, code = name, $metadata }: SdkError): boolean {
  return transientCodes.includes(code) || [429, 500, 502, 503, 504].includes($metadata?.httpStatusCode ?? 0);
}

/** All parts share one buffer. Only the last is short. Each chunk is hashed as it comes, so that no part holds up the event loop. */
async function* partsOf(chunks: Chunks): AsyncGenerator<{ body: Buffer; md5: string; isLast: boolean }> {
  const body = Buffer.allocUnsafe(partBytes);
  let filled = 0;
  let hash = createHash('md5');
  for await (const chunk of chunks) {
    for (let offset = 0; offset < chunk.length;) {
      if (filled === partBytes) {
        yield { body, md5: hash.digest('base64'), isLast: false };
        hash = createHash('md5');
        filled = 0;
      }
      const piece = chunk.subarray(offset, offset + partBytes - filled);
      body.set(piece, filled);
      hash.update(piece);
      filled += piece.length;
      offset += piece.length;
    }
  }
  yield { body: body.subarray(0, filled), md5: hash.digest('base64'), isLast: true };
}

function collect(body: Readable): Promise<Buffer> {
  const chunks: Buffer[] = [];
  return new Promise((resolve, reject) => {
    body.on('data', (chunk: Buffer) => chunks.push(chunk));
    finished(body, (error) => (error ? reject(error) : resolve(Buffer.concat(chunks.splice(0)))));
  });
}

function ignoring(name: string): (error: Error) => undefined {
  return (error) => {
    if (error.name !== name) throw error;
  };
}
