import { PulsarClient, type PulsarConnection } from '@daybook/broker/internal';
import { decodeMessage, encodeMessage, type PulsarFrame } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import { RealClock } from '@daybook/runtime/real';
import { pause } from '../../cluster/processes.ts';

const clock = new RealClock();
const waitMaxMs = 40_000;
const noLists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };

/** A producer or consumer. */
interface Session {
  readonly connection: PulsarConnection;
  readonly id: bigint;
  /** The next receipt or message. Rejects when the broker has closed the session. */
  next(waitMs: number): Promise<PulsarFrame | undefined>;
  close(): Promise<void>;
}

export class Redirected extends Error {}

/** The applications and the administrator of one cluster. They do not follow redirects. */
export class Cluster {
  readonly #httpUrl: string;
  readonly #client: PulsarClient;

  constructor({ httpUrl, serviceUrl }: { httpUrl: string; serviceUrl: string }) {
    const access = { restUrls: [], brokerUrls: [serviceUrl], tls: { rejectUnauthorized: true }, token: undefined, listenerName: undefined };
    this.#httpUrl = httpUrl;
    this.#client = new PulsarClient('test', { clock, clientVersion: 'test', access: async () => access, frameBytesMax: 8 << 20 });
  }

  async call<T>(method: string, path: string, body?: unknown): Promise<T> {
    const request = { method, headers: { 'content-type': 'application/json' }, signal: AbortSignal.timeout(60_000) };
    const response = await fetch(`${this.#httpUrl}/admin/v2/${path}`, { ...request, ...(body !== undefined && { body: JSON.stringify(body) }) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text.slice(0, 300)}`);
    return (text === '' ? undefined : JSON.parse(text)) as T;
  }

  /** Resolves once the message is acknowledged. */
  async publish(topic: string, text: string, paddingBytes = 0): Promise<void> {
    const session = await this.#open(topic, undefined);
    const metadata = { producerName: text, sequenceId: 0n, publishTimeMs: Date.now(), ...noLists };
    const entry = encodeMessage({ metadata, payload: Buffer.from(text.padEnd(paddingBytes)) });
    session.connection.send('SEND', { producerId: session.id, sequenceId: 0n }, entry);
    const receipt = await session.next(waitMaxMs).finally(session.close);
    if (receipt?.type !== 'SEND_RECEIPT') throw new Error(`${topic} did not store ${text}`);
  }

  /** Receives until `take` says so or `silenceMs` passes. A subscription that does not exist starts at the end. */
  async consume(
    topic: string,
    subscription: string,
    silenceMs: number,
    take: (text: string) => { acknowledges: boolean; isLast: boolean },
  ): Promise<void> {
    const { connection, id: consumerId, next, close } = await this.#open(topic, subscription);
    try {
      // Pulsar can deadlock if the last acknowledgement on a migrated topic meets a read, so no permit is left over.
      const receive = (): Promise<PulsarFrame | undefined> => {
        connection.send('FLOW', { consumerId, messagePermits: 1 });
        return next(silenceMs);
      };
      for (let frame = await receive(); frame?.type === 'MESSAGE'; frame = await receive()) {
        const { acknowledges, isLast } = take(Buffer.from(decodeMessage(frame.payload).payload).toString().trimEnd());
        if (acknowledges) connection.send('ACK', { consumerId, ackType: 'Individual', messageId: [frame.command.messageId] });
        if (isLast) break;
      }
    } finally {
      await close();
    }
  }

  /** Keeps an idle producer, or a consumer without permits, connected until it is redirected or `stop` aborts. */
  async stayConnected(topic: string, subscription: string | undefined, stop: AbortSignal): Promise<void> {
    for (; !stop.aborted; await pause(200)) {
      try {
        const session = await this.#open(topic, subscription);
        try {
          while (!stop.aborted) await session.next(200);
        } finally {
          await session.close();
        }
      } catch (error) {
        if (error instanceof Redirected) return;
      }
    }
  }

  close(): void {
    this.#client.close();
  }

  async #open(topic: string, subscription: string | undefined): Promise<Session> {
    const connection = await this.#client.connectionFor(topic);
    const frames: PulsarFrame[] = [];
    let wake = (): void => {};
    let end = (_error: Error): void => {};
    const ended = new Promise<never>((_, reject) => (end = reject));
    const frame = (one: PulsarFrame): void => {
      if (one.type === 'TOPIC_MIGRATED') end(new Redirected(`${topic} has moved`));
      else if (one.type.startsWith('CLOSE_')) end(new Error(`${topic} closed the session`));
      else if (['MESSAGE', 'SEND_RECEIPT', 'SEND_ERROR'].includes(one.type)) frames.push(one);
      wake();
    };
    const id = connection.attach({ frame, closed: end });
    const close = async (): Promise<void> => {
      connection.detach(id);
      const closed =
        subscription === undefined
          ? connection.request('CLOSE_PRODUCER', { producerId: id })
          : connection.request('CLOSE_CONSUMER', { consumerId: id });
      await closed.catch(() => {});
    };
    const opened =
      subscription === undefined
        ? connection.request('PRODUCER', { topic, producerId: id })
        : connection.request('SUBSCRIBE', { topic, subscription, subType: 'Shared', consumerId: id, forceTopicCreation: false });
    await Promise.race([ended, opened]).catch((error: unknown) => close().then(() => Promise.reject(error)));
    const next = async (waitMs: number): Promise<PulsarFrame | undefined> => {
      const arrival = async (): Promise<void> => {
        while (frames.length === 0) await Promise.race([ended, new Promise<void>((resolve) => (wake = resolve))]);
      };
      await within(clock, waitMs, arrival());
      return frames.shift();
    };
    return { connection, id, next, close };
  }
}
