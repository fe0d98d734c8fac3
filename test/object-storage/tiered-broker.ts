import assert from 'node:assert/strict';
import type { ObjectStoreOptions } from '@daybook/broker/objects';
import { Client } from '@daybook/client';
import { freePort } from '@daybook/runtime/testing';
import { DaybookProcess, temporaryFolder, until } from '../cluster/processes.ts';

export const waitMs = 60_000;

export interface TierStatus {
  readonly status: string;
  readonly lastError: string;
  readonly bookieBytes: number;
  readonly offloadedBytes: number;
  readonly pendingBytes: number;
}

/** The settings that offload to this destination without a deletion lag. */
export function offloadSettings(to: ObjectStoreOptions): string[] {
  const driver =
    'folder' in to
      ? ['managedLedgerOffloadDriver=filesystem', `fileSystemURI=${to.folder}`]
      : ['managedLedgerOffloadDriver=aws-s3', `s3ManagedLedgerOffloadBucket=${to.bucket}`, `s3ManagedLedgerOffloadServiceEndpoint=${to.endpoint}`];
  return [...driver, 'managedLedgerOffloadDeletionLagMs=0'];
}

/** A standalone process with tiered storage. */
export class TieredBroker {
  readonly url: string;
  readonly client: Client;
  process: DaybookProcess | undefined;
  readonly #words: readonly string[];

  private constructor(port: number, folder: string, settings: readonly string[]) {
    this.url = `http://127.0.0.1:${port}`;
    this.client = new Client(this.url);
    this.#words = ['standalone', '--port', String(port), '--data', folder, ...settings.flatMap((setting) => ['--set', setting])];
  }

  static async use(to: ObjectStoreOptions, run: (broker: TieredBroker) => Promise<void>): Promise<void> {
    const folder = temporaryFolder();
    const broker = new TieredBroker(await freePort(), folder.path, [...offloadSettings(to), `brokerServicePort=${await freePort()}`]);
    try {
      await broker.restart();
      await run(broker);
    } finally {
      await broker.client.close();
      await broker.process?.kill9();
      folder.remove();
    }
  }

  /** With kill -9. */
  async restart(): Promise<void> {
    await this.process?.kill9();
    this.process = new DaybookProcess(this.#words);
    await this.process.untilHealthy(this.url, waitMs);
  }

  /** `path` starts with the name of a topic in public/default. */
  call<T>(method: string, path: string, body?: unknown): Promise<T> {
    return this.client.admin.call(method, `/admin/v2/persistent/public/default/${path}`, body) as Promise<T>;
  }

  /** Returns the output of `daybook admin`. */
  async admin(...words: string[]): Promise<string> {
    const command = new DaybookProcess(['admin', ...words, '--url', this.url]);
    await until(`${words.join(' ')} has ended`, waitMs, () => !command.isRunning);
    return command.output;
  }

  async untilStatus(topic: string, isReached: (status: TierStatus) => boolean): Promise<void> {
    await until(`${topic} has ${isReached}`, waitMs, async () => isReached(await this.call('GET', `${topic}/offload`)));
  }

  /** Moves the whole topic off the bookies. */
  async offload(topic: string): Promise<void> {
    assert.match(await this.admin('topics', 'offload', topic), /offload finished/);
    await this.untilStatus(topic, ({ bookieBytes }) => bookieBytes === 0);
  }
}
