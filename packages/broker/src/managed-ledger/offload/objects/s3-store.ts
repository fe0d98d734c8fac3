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
import { type ByteRange, type Chunks, checkKey, type ListedObject, type ObjectStore, objectErrors, type UnfinishedUpload } from './object-store.js';

export interface S3Options {
  readonly bucket: string;
  /** Default: from the AWS environment or profile; with an endpoint, `AWS_REGION` or else us-east-1. */
  readonly region?: string | undefined;
  /** The URL of an S3-compatible service, which is addressed in path style. */
  readonly endpoint?: string | undefined;
  /** Default: the AWS SDK's credential chain. */
  readonly credentials?: { readonly accessKeyId: string; readonly secretAccessKey: string } | undefined;
  /** For one request, including its retries and its body. Default: 60 s. */
  readonly requestTimeoutMs?: number | undefined;
  /** Skips the SHA-256 of each uploaded part, which blocks the event loop. For callers that verify what they upload. */
  readonly skipsPartHashes?: boolean | undefined;
  /** Objects per page of a listing. Default: the service's limit. */
  readonly pageSize?: number | undefined;
}

/** S3 allows 10,000 parts, so an object holds up to 78 GiB. */
const partBytes = 8 * 1024 * 1024;
/** Short, because a broker that is shutting down waits for it. */
const abortTimeoutMs = 2_000;

type Send<T> = (options: { abortSignal: AbortSignal }) => Promise<T>;

export class S3Store implements ObjectStore {
  readonly location: string;
  readonly #client: S3Client;
  readonly #bucket: string;
  readonly #timeoutMs: number;
  readonly #pageSize: number | undefined;

  constructor({ bucket, endpoint, credentials, region, pageSize, skipsPartHashes, requestTimeoutMs = 60_000 }: S3Options) {
    this.location = `s3://${bucket}`;
    this.#bucket = bucket;
    this.#pageSize = pageSize;
    this.#timeoutMs = requestTimeoutMs;
    // The warning concerns future SDK versions, and would break up the JSON log.
    process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED ??= 'true';
    this.#client = new S3Client({
      ...(endpoint && { endpoint, forcePathStyle: true, region: process.env.AWS_REGION || 'us-east-1' }),
      ...(region && { region }),
      ...(credentials && { credentials: { ...credentials } }),
      // Many compatible services reject the optional checksums. Objects have their own.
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
      for await (const { body: Body, isLast } of partsOf(chunks)) {
        if (isLast && UploadId === undefined) {
          await write((options) => client.send(new PutObjectCommand({ ...target, Body }), options));
          return;
        }
        UploadId ??= (await write((options) => client.send(new CreateMultipartUploadCommand(target), options))).UploadId;
        const PartNumber = Parts.length + 1;
        const { ETag } = await write((options) => client.send(new UploadPartCommand({ ...target, UploadId, PartNumber, Body }), options));
        Parts.push({ PartNumber, ETag });
      }
      await write((options) => client.send(new CompleteMultipartUploadCommand({ ...target, UploadId, MultipartUpload: { Parts } }), options));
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
    const command = new DeleteObjectCommand(this.#target(key));
    await this.#request(`delete ${key}`, stop, (options) => this.#client.send(command, options).catch(ignoring('NoSuchKey')));
  }

  async *unfinishedUploads(prefix: string, stop?: AbortSignal): AsyncGenerator<UnfinishedUpload> {
    for (let markers = {}; ; ) {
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

  async #request<T>(action: string, stop: AbortSignal | undefined, send: Send<T>): Promise<T> {
    const request = new AbortController();
    const cancel = (): void => request.abort('cancelled');
    const timer = setTimeout(() => request.abort(`no response within ${this.#timeoutMs} ms`), this.#timeoutMs);
    stop?.addEventListener('abort', cancel);
    if (stop?.aborted) cancel();
    try {
      return await send({ abortSignal: request.signal });
    } catch (error) {
      // The cause is dropped: the SDK's errors can carry the signed request, and errors are logged.
      const { name, message, code } = error as NodeJS.ErrnoException;
      throw objectErrors.STORE_FAILED(action, request.signal.aborted ? request.signal.reason : `${code ?? name}: ${message}`);
    } finally {
      clearTimeout(timer);
      stop?.removeEventListener('abort', cancel);
    }
  }
}

/** All parts share one buffer. Only the last is short. */
async function* partsOf(chunks: Chunks): AsyncGenerator<{ body: Buffer; isLast: boolean }> {
  const body = Buffer.allocUnsafe(partBytes);
  let filled = 0;
  for await (const chunk of chunks) {
    for (let offset = 0; offset < chunk.length; ) {
      if (filled === partBytes) {
        yield { body, isLast: false };
        filled = 0;
      }
      const piece = chunk.subarray(offset, offset + partBytes - filled);
      body.set(piece, filled);
      filled += piece.length;
      offset += piece.length;
    }
  }
  yield { body: body.subarray(0, filled), isLast: true };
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
