// What the noisy tenant of the section `neighbours` does. Each workload has a namespace of its own.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { deflateSync } from 'node:zlib';
import { type Command, encodeMessage, encodePulsarFrame, joinBatch, type MessageMetadata } from '@daybook/proto';
import { WebSocket } from 'ws';
import { BinaryConnection } from './drivers/binary.ts';

export interface Target {
  readonly httpUrl: string;
  readonly serviceUrl: string;
}

/** A line of a password file. The password is "secret". */
export const passwordLine = 'noisy:$apr1$benchslt$/DlyP1uY1Z5TIOJop8.2u.';

/** A namespace, and the connections that were opened to it. */
export class Scene {
  readonly namespace = `noisy/n${randomBytes(4).toString('hex')}`;
  readonly target: Target;
  /** Requests outside the binary protocol. */
  readonly #counts = { accepted: 0, refused: 0 };
  readonly #connections: BinaryConnection[] = [];
  #lastId = 0n;

  constructor(target: Target) {
    this.target = target;
  }

  /** The outcomes of requests since the last call. */
  takeCounts(): { accepted: number; refused: number } {
    const total = { accepted: 0, refused: 0 };
    for (const counts of [this.#counts, ...this.#connections.map((connection) => connection.counts)]) {
      total.accepted += counts.accepted;
      total.refused += counts.refused;
      Object.assign(counts, { accepted: 0, refused: 0 });
    }
    return total;
  }

  count(isAccepted: boolean): void {
    this.#counts[isAccepted ? 'accepted' : 'refused']++;
  }

  nextId(): bigint {
    return ++this.#lastId;
  }

  topic(name: string): string {
    return `persistent://${this.namespace}/${name}`;
  }

  async admin(method: string, path: string, body?: unknown): Promise<void> {
    const request = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body), signal: AbortSignal.timeout(120_000) };
    const response = await fetch(`${this.target.httpUrl}/admin/v2/${path}`, request);
    // The server may cut off a response that holds memory for too long.
    this.count((await response.arrayBuffer().then(Boolean, () => false)) && response.ok);
  }

  async connect(): Promise<BinaryConnection> {
    const connection = await BinaryConnection.open(this.target.serviceUrl);
    this.#connections.push(connection);
    return connection;
  }

  /** Pulsar serves a topic only after a lookup. */
  async lookUp(connection: BinaryConnection, name: string): Promise<void> {
    await connection.ask('LOOKUP', { topic: this.topic(name), requestId: this.nextId() });
  }

  async producer(connection: BinaryConnection, name: string, schema?: Command<'PRODUCER'>['schema']): Promise<bigint> {
    const producerId = this.nextId();
    await connection.ask('PRODUCER', { topic: this.topic(name), producerId, requestId: producerId, schema });
    return producerId;
  }
}

/** Prepares a scene, and returns one round of the load. */
type Workload = (scene: Scene) => Promise<() => Promise<unknown>>;

const mebibyte = 1024 * 1024;
const many = <T>(count: number, each: (index: number) => T): Promise<Awaited<T>[]> =>
  Promise.all(Array.from({ length: count }, (_, index) => each(index)));

function entryOf(payload: Buffer, own: Partial<MessageMetadata> = {}): Buffer {
  const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  return encodeMessage({ metadata: { producerName: 'noisy', sequenceId: 0n, publishTimeMs: Date.now(), ...lists, ...own }, payload });
}

const unfinishedSend = encodePulsarFrame('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(Buffer.alloc(4 * mebibyte))).subarray(0, -1);

async function fill(scene: Scene, name: string, entries: readonly Buffer[], numMessages = 1): Promise<void> {
  await scene.admin('PUT', `persistent/${scene.namespace}/${name}/subscription/keep`);
  const connection = await scene.connect();
  const producerId = await scene.producer(connection, name);
  for (const [index, entry] of entries.entries()) await connection.ask('SEND', { producerId, sequenceId: BigInt(index), numMessages }, entry);
}

/** Four WebSocket readers and a peek each open one compressed batch. */
function batchOf(count: number, messageBytes: number): Workload {
  return async (scene) => {
    const one = joinBatch([{ metadata: { properties: [] }, payload: Buffer.alloc(messageBytes, 'log line ') }]);
    const plain = Buffer.alloc(one.length * count, one);
    await fill(scene, 'logs', [entryOf(deflateSync(plain), { compression: 'ZLIB', uncompressedBytes: plain.length, messagesInBatch: count })], count);
    const path = `persistent/${scene.namespace}/logs`;
    const read = async (): Promise<void> => {
      const socket = new WebSocket(`${scene.target.httpUrl.replace('http', 'ws')}/ws/v2/reader/${path}?messageId=earliest&receiverQueueSize=10`);
      scene.count(await once(socket, 'message', { signal: AbortSignal.timeout(30_000) }).then(Boolean, () => false));
      socket.on('error', () => undefined).terminate();
    };
    return () => Promise.all([many(4, read), scene.admin('GET', `${path}/subscription/keep/position/1`)]);
  };
}

/** Keeps 40 stalled connections open, replacing those that the server closes. */
function stalled(stall: (scene: Scene, connection: BinaryConnection) => Promise<void>): Workload {
  return async (scene) => {
    await fill(scene, 'images', Array(20).fill(entryOf(randomBytes(mebibyte))));
    const connections: BinaryConnection[] = [];
    return () =>
      many(40, async (index) => {
        if (connections[index]?.socket.destroyed === false) return;
        const connection = await scene.connect();
        connections[index] = connection;
        await stall(scene, connection);
      });
  };
}

function patterns(prepare: (scene: Scene) => Promise<unknown>, count: number, ...expressions: string[]): Workload {
  return async (scene) => {
    await prepare(scene);
    const connection = await scene.connect();
    return () =>
      many(count, (index) => {
        const topicsPattern = scene.topic(expressions[index % expressions.length] as string);
        return connection.ask('GET_TOPICS_OF_NAMESPACE', { namespace: scene.namespace, topicsPattern, requestId: scene.nextId() });
      });
  };
}

function wideSchema(version: number): NonNullable<Command<'PRODUCER'>['schema']> {
  const fields = Array.from({ length: 800 + version }, (_, index) => ({ name: `field_${index}`, type: ['null', 'string'], default: null }));
  return { name: 'wide', type: 'AVRO', schemaData: Buffer.from(JSON.stringify({ type: 'record', name: 'Wide', fields })) };
}

export const workloads: Readonly<Record<string, Workload>> = {
  'Batch of 100,000, 30 MiB unpacked': batchOf(100_000, 300),
  'Batch of 800,000, 50 MiB unpacked': batchOf(800_000, 60),
  '40 consumers that do not read': stalled(async (scene, connection) => {
    const consumerId = scene.nextId();
    const subscription = { topic: scene.topic('images'), subscription: `s${consumerId}`, subType: 'Shared', initialPosition: 'Earliest' } as const;
    await connection.ask('SUBSCRIBE', { ...subscription, consumerId, requestId: consumerId });
    connection.socket.pause();
    connection.tell('FLOW', { consumerId, messagePermits: 1000 });
  }),
  '40 unfinished uploads': stalled(async (scene, connection) => {
    await scene.producer(connection, 'images');
    connection.socket.write(unfinishedSend);
  }),
  '50 costly patterns': patterns(
    (scene) => many(5, (index) => scene.admin('PUT', `persistent/${scene.namespace}/${'sensor_'.repeat(7)}${index}`)),
    50,
    '(\\w+-?)+-retry',
    '(?=s)(\\w+-?)+-retry',
  ),
  '5 listings of 100,000 partitions': patterns(
    async (scene) => {
      for (let index = 0; index < 10; index++) await scene.admin('PUT', `persistent/${scene.namespace}/wide${index}/partitions`, 10_000);
    },
    5,
    'orders.*',
  ),
  '20 producers, 41 schema versions': async (scene) => {
    const connection = await scene.connect();
    await scene.lookUp(connection, 'rows');
    for (let version = 0; version < 40; version++) await scene.producer(connection, 'rows', wideSchema(version));
    const schema = wideSchema(40);
    return async () => {
      const producerIds = await many(20, () => scene.producer(connection, 'rows', schema));
      for (const producerId of producerIds) await connection.ask('CLOSE_PRODUCER', { producerId, requestId: scene.nextId() });
    };
  },
  '200 passwords': async (scene) => {
    const port = Number(new URL(scene.target.httpUrl).port);
    // Every second password is wrong, and each of those differs.
    return () =>
      many(200, async (index) => {
        const credentials = btoa(`noisy:${index % 2 === 0 ? 'secret' : scene.nextId()}`);
        const socket = connect(port, '127.0.0.1').on('error', () => undefined);
        socket.write(`GET /admin/v2/clusters HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic ${credentials}\r\n\r\n`);
        scene.count(String(await once(socket, 'data').catch(() => '')).startsWith('HTTP/1.1 200'));
        socket.destroy();
      });
  },
  '800 new topics, limit 400': async (scene) => {
    await scene.admin('POST', `namespaces/${scene.namespace}/maxTopicsPerNamespace`, 400);
    const lookups = await scene.connect();
    for (let index = 0; index < 50; index++) await scene.lookUp(lookups, `device${index}`);
    return async () => {
      const connection = await scene.connect();
      await many(800, (index) => scene.producer(connection, `device${index}`));
      connection.socket.destroy();
    };
  },
  '1,000 transactions left open': async (scene) => {
    const connection = await scene.connect();
    const topic = 'persistent://pulsar/system/transaction_coordinator_assign';
    await connection.ask('PARTITIONED_METADATA', { topic, requestId: scene.nextId() });
    await connection.ask('LOOKUP', { topic: `${topic}-partition-0`, requestId: scene.nextId() });
    await connection.ask('TC_CLIENT_CONNECT_REQUEST', { tcId: 0, requestId: scene.nextId() });
    return () => many(1000, () => connection.ask('NEW_TXN', { tcId: 0, timeoutMs: 3_600_000, requestId: scene.nextId() }));
  },
};
