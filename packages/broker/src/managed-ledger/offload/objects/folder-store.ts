import { randomUUID } from 'node:crypto';
import { type FileHandle, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { type ByteRange, type Chunks, checkKey, type ListedObject, type ObjectStore, objectErrors, type UnfinishedUpload } from './object-store.js';

const uploadPath = /^(.*\/)?\.([^/]+)\.([0-9a-f-]{36})\.part$/s;
/** Syncing as we go keeps one large flush from stalling a journal on the same disk. */
const unsyncedBytesMax = 8 * 1024 * 1024;

/** Objects as files under a folder. An upload is a hidden file beside its target until it is renamed. */
export class FolderStore implements ObjectStore {
  readonly location: string;

  constructor(folder: string) {
    this.location = resolve(folder);
  }

  async put(key: string, chunks: Chunks, stop?: AbortSignal): Promise<void> {
    const path = this.#path(key);
    const partial = this.#partialPath({ key, id: randomUUID() });
    const failed = failure(`write ${key}`);
    await makeFolder(dirname(path)).catch(failed);
    const file = await open(partial, 'wx', 0o640).catch(failed);
    try {
      let unsyncedBytes = 0;
      for await (const chunk of chunks) {
        if (stop?.aborted) break;
        await file.writeFile(chunk).catch(failed);
        unsyncedBytes += chunk.length;
        if (unsyncedBytes < unsyncedBytesMax) continue;
        await file.datasync().catch(failed);
        unsyncedBytes = 0;
      }
      if (stop?.aborted) failed(new Error('cancelled'));
      await file.sync().catch(failed);
      await rename(partial, path).catch(failed);
      await syncFolder(dirname(path)).catch(failed);
    } finally {
      await Promise.allSettled([file.close(), rm(partial, { force: true })]);
    }
  }

  async get(key: string, range?: ByteRange): Promise<Buffer> {
    const path = this.#path(key);
    let file: FileHandle | undefined;
    try {
      file = await open(path, 'r');
      return await (range === undefined ? file.readFile() : readRange(file, range));
    } catch (error) {
      if (isMissing(error)) throw objectErrors.NOT_FOUND(key);
      return failure(`read ${key}`)(error);
    } finally {
      await file?.close();
    }
  }

  async *list(prefix: string): AsyncGenerator<ListedObject> {
    for await (const key of this.#files('', prefix)) {
      if (!key.startsWith(prefix) || basename(key).startsWith('.')) continue;
      const found = await stat(join(this.location, key)).catch(unlessMissing(`list ${prefix}`));
      if (found !== undefined) yield { key, bytes: found.size };
    }
  }

  async delete(key: string): Promise<void> {
    await removeFile(this.#path(key)).catch(unlessMissing(`delete ${key}`));
  }

  async *unfinishedUploads(prefix: string): AsyncGenerator<UnfinishedUpload> {
    for await (const path of this.#files('', prefix)) {
      const [, folder = '', name, id] = uploadPath.exec(path) ?? [];
      if (id !== undefined && `${folder}${name}`.startsWith(prefix)) yield { key: `${folder}${name}`, id };
    }
  }

  async abortUpload(upload: UnfinishedUpload): Promise<void> {
    await removeFile(this.#partialPath(upload)).catch(unlessMissing(`abort the upload of ${upload.key}`));
  }

  close(): void {}

  /** The files of every folder that can hold a key with this prefix. */
  async *#files(folder: string, prefix: string): AsyncGenerator<string> {
    const children = await readdir(join(this.location, folder), { withFileTypes: true }).catch(unlessMissing(`list ${prefix}`));
    for (const child of children ?? []) {
      const path = `${folder}${child.name}`;
      if (!child.isDirectory()) yield path;
      else if (!child.name.startsWith('.') && (path.startsWith(prefix) || prefix.startsWith(`${path}/`))) yield* this.#files(`${path}/`, prefix);
    }
  }

  #path(key: string): string {
    checkKey(key);
    return join(this.location, key);
  }

  #partialPath({ key, id }: UnfinishedUpload): string {
    return join(dirname(this.#path(key)), `.${basename(key)}.${id}.part`);
  }
}

async function readRange(file: FileHandle, { offset, bytes }: ByteRange): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(bytes);
  let filled = 0;
  while (filled < bytes) {
    const { bytesRead } = await file.read(buffer, filled, bytes - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}

async function makeFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncFolder(dirname(made));
}

async function removeFile(path: string): Promise<void> {
  await rm(path);
  await syncFolder(dirname(path));
}

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r');
  await folder.sync().finally(() => folder.close());
}

function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT';
}

function failure(action: string): (cause: unknown) => never {
  return (cause) => {
    throw objectErrors.STORE_FAILED(action, (cause as Error).message, { cause });
  };
}

function unlessMissing(action: string): (cause: unknown) => undefined {
  return (cause) => (isMissing(cause) ? undefined : failure(action)(cause));
}
