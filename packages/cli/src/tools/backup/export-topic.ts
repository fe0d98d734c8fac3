import type { StoredEntry } from '@daybook/broker';
import { decompressed, type EntryPage, readableBatch, type TopicStart } from '@daybook/broker/backup';
import { batchedMetadata, encodeMessageLine, type LineMessage, messagesCountOf, plainMetadata, versionNumber } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import { type BatchedMessage, decodeMessage, messagePayloadBytesMax, parseTopicName, partitionOf, type TopicName } from '@daybook/proto';
import type { IndexedBatch } from '@daybook/proto/internal';
import { cliErrors } from '../../common/errors.ts';
import { type BrokerCalls, ignoring } from './broker-calls.ts';
import { type ControlLine, type ExportedSchema, exportVersion } from './export-file.ts';
import type { Progress } from './progress.ts';
import { compactedRange, positionText, TopicSource } from './topic-source.ts';

const chunkLength = 256 * 1024;

export function persistentTopic(text: string): TopicName {
  const name = parseTopicName(text);
  if (name.domain !== 'persistent') throw cliErrors.USAGE(`${name.full} is not persistent, so it stores no messages`);
  return name;
}

async function partitioningOf(calls: BrokerCalls, { full }: TopicName): Promise<{ partitions: number; segmentIds?: number[] }> {
  return (await calls.json<{ partitions: number }>('GET', `${topicPath(full)}/partitions`).catch(ignoring(404))) ?? { partitions: 0 };
}

/** Of the target of an import: 0 for a topic that is not partitioned or does not exist. */
export async function partitionsCountOf(calls: BrokerCalls, name: TopicName): Promise<number | 'scalable'> {
  const { partitions, segmentIds } = await partitioningOf(calls, name);
  return segmentIds !== undefined || name.isScalable ? 'scalable' : partitions;
}

/** The topics that hold the messages. */
export function logsOf(name: TopicName, partitions: number): string[] {
  return partitions === 0 ? [name.full] : Array.from({ length: partitions }, (_, index) => partitionOf(name, index).full);
}

export function schemasPath({ full }: TopicName): string {
  return topicPath(full).replace('persistent', 'schemas');
}

/** Oldest first. */
export async function schemasOf(calls: BrokerCalls, name: TopicName): Promise<ExportedSchema[]> {
  return (await calls.json<{ getSchemaResponses: ExportedSchema[] }>('GET', `${schemasPath(name)}/schemas`)).getSchemaResponses;
}

/** One topic as JSON Lines. */
export class TopicExport {
  messagesCount = 0;
  isComplete = false;
  #linesCount = 0;
  readonly #calls: BrokerCalls;
  readonly #name: TopicName;
  readonly #progress: Progress;
  readonly #versions = new Set<number>();

  constructor(calls: BrokerCalls, topic: string, progress: Progress) {
    this.#calls = calls;
    this.#name = persistentTopic(topic);
    this.#progress = progress;
  }

  async *chunks(): AsyncGenerator<string> {
    const found = await partitioningOf(this.#calls, this.#name);
    // A scalable topic is exported as one log. Parents come before their children, which keeps each key in order.
    const segments = found.segmentIds?.map((id) => partitionOf(this.#name, id).full);
    const partitions = segments === undefined ? found.partitions : 0;
    const source = new TopicSource(this.#calls, this.#progress);
    try {
      const logs: [string, TopicStart][] = [];
      for (const topic of segments ?? logsOf(this.#name, partitions)) logs.push([topic, await source.start(topic)]);
      yield control({ export: { version: exportVersion, topic: this.#name.full, partitions } });
      for (const { version } of await schemasOf(this.#calls, this.#name)) yield await this.#schemaLine(version);
      for (const [index, [topic, start]] of logs.entries()) {
        const partition = partitions === 0 ? undefined : index;
        yield* this.#lines(source.pages(topic, compactedRange(start)), partition);
        const { end, uncommitted } = await source.end(topic);
        yield* this.#lines(
          source.pages(topic, { created: start.created, after: start.start, upTo: end, isCompacted: false }, uncommitted),
          partition,
        );
        await source.release(topic);
      }
      yield control({ end: { messages: this.#linesCount } });
      this.isComplete = true;
    } finally {
      await source.close();
    }
  }

  async *#lines(pages: AsyncIterable<EntryPage>, partition: number | undefined): AsyncGenerator<string> {
    let chunk = '';
    for await (const { entries } of pages) {
      for await (const { id, metadata, payload } of messagesIn(entries)) {
        const version = versionNumber(metadata.schemaVersion);
        if (version !== undefined && !this.#versions.has(version)) chunk += await this.#schemaLine(version);
        chunk += `${encodeMessageLine(id, { partition, metadata, payload })}\n`;
        this.#linesCount++;
        this.messagesCount += messagesCountOf({ metadata });
        if (chunk.length < chunkLength) continue;
        yield chunk;
        chunk = '';
      }
      this.#progress.tell(`exporting: ${this.messagesCount} messages`);
    }
    yield chunk;
  }

  async #schemaLine(version: number): Promise<string> {
    this.#versions.add(version);
    const found = await this.#calls.json<ExportedSchema>('GET', `${schemasPath(this.#name)}/schema/${version}`).catch(ignoring(404));
    if (found !== undefined) return control({ schema: { version, type: found.type, data: found.data, properties: found.properties } });
    this.#progress.warn(`messages use schema version ${version}, which has been deleted`);
    return '';
  }
}

function control(line: ControlLine): string {
  return `${JSON.stringify(line)}\n`;
}

function isImportable(batch: IndexedBatch): boolean {
  for (let index = 0; index < batch.length; index++) if ((batch.at(index) as BatchedMessage).payload.length > messagePayloadBytesMax) return false;
  return true;
}

/** Decompresses entries and splits batches. An entry stays whole if that is impossible, or if a part would be too large to import. */
async function* messagesIn(entries: readonly StoredEntry[]): AsyncGenerator<Omit<LineMessage, 'partition'> & { id: string }> {
  for (const entry of entries) {
    const id = positionText(entry.position);
    const stored = decodeMessage(entry.payload);
    const plain = plainMetadata(stored.metadata);
    const isOpaque = plain.encryptionKeys.length > 0 || plain.chunkId !== undefined;
    const single = isOpaque || stored.metadata.messagesInBatch !== undefined ? undefined : await decompressed(stored);
    const batch = await readableBatch(stored);
    if (single !== undefined && single.payload.length <= messagePayloadBytesMax) yield { id, metadata: plain, payload: single.payload };
    else if (batch === undefined || !isImportable(batch)) yield { id, ...stored };
    else {
      for (let index = 0; index < batch.length; index++) {
        const { metadata, payload } = batch.at(index) as BatchedMessage;
        if (!metadata.isCompactedOut) yield { id: `${id}:${index}`, metadata: batchedMetadata(plain, metadata, index), payload };
      }
    }
  }
}
