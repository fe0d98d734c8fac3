import { createHash } from 'node:crypto';
import { LineFault, messagesCountOf, versionNumber } from '@daybook/broker/internal';
import { textErrors } from '@daybook/runtime/text';
import { type ExportedSchema, type ExportFile, type ExportLine, entryOf, readExport } from './export-file.ts';
import { ChunkCheck, isChunk, type Place } from './import-chunks.ts';
import { isPacked, type PayloadSchemas, unpackingFault } from './import-payloads.ts';
import { KeyPlacement } from './key-placement.ts';
import type { GivenMessage, Note } from './message-forms.ts';
import type { Progress } from './progress.ts';

/** Checks a whole file before anything is written, and gathers what the import needs to know. */
export class ImportSurvey {
  /** A hash of the objects, by which the topic recognizes a repeated import. */
  hash = '';
  /** As consumers will count them. */
  messagesCount = 0;
  /** The objects that are messages, batches or chunks. */
  linesCount = 0;
  /** From the header, or else enough for the partitions that the messages name. */
  partitions = 0;
  /** The same for the messages without a key. */
  keylessPartitions = 0;
  hasHeader = false;
  /** Whether all messages that name their partition come from an export. */
  isExported = true;
  /** A schema followed messages that were checked without it. */
  hasLateSchema = false;
  readonly keys = new KeyPlacement();
  readonly schemas: ExportedSchema[] = [];
  /** The indexes of the lines that no consumer would receive. */
  readonly leftOut = new Set<number>();
  readonly #file: ExportFile;
  readonly #payloads: PayloadSchemas;
  readonly #notes = new Map<string, { line: number; text: string; count: number }>();
  readonly #chunks = new ChunkCheck((places, cause) => this.#leaveOut(places, cause));
  #hasEnd = false;
  #kafkaTopic: string | undefined;
  #defaultVersion = -1;

  constructor(file: ExportFile, payloads: PayloadSchemas) {
    this.#file = file;
    this.#payloads = payloads;
  }

  async run(progress: Progress): Promise<void> {
    const hash = createHash('sha256');
    const visit = (line: ExportLine): Promise<void> | void => {
      hash.update(line.bytes);
      if (this.#hasEnd || (line.export !== undefined && (this.hasHeader || this.linesCount > 0)))
        throw new LineFault('a file can hold only one export, and nothing after its end');
      if (this.linesCount % 1000 === 999) progress.tell(`checking: ${this.linesCount + 1} messages`);
      return line.message === undefined ? this.#addControl(line) : this.#addMessage(line.message, line.number);
    };
    await readExport(this.#file, visit, { note: (line, kind, text) => this.#note(line, kind, text) });
    this.#chunks.end();
    this.hash = hash.digest('hex');
    const { name } = this.#file;
    if (this.hasHeader && !this.#hasEnd)
      throw textErrors.UNREADABLE(name, 'the export is truncated. To import this part of it, remove its first line');
    if (!this.hasHeader && this.messagesCount === 0) throw textErrors.UNREADABLE(name, ['it has no messages', ...this.warnings()].join('. '));
  }

  warnings(): string[] {
    return Array.from(
      this.#notes.values(),
      ({ line, text, count }) => `${this.#file.name}, line ${line}${count > 1 ? ` and ${count - 1} more` : ''}: ${text}`,
    );
  }

  async #addControl({ export: header, schema, end }: ExportLine): Promise<void> {
    if (header !== undefined) {
      this.hasHeader = true;
      this.partitions = header.partitions;
    }
    this.#hasEnd = end !== undefined;
    if (end !== undefined && end.messages !== this.linesCount)
      throw new LineFault(`expected ${end.messages} messages, found ${this.linesCount}: if you edited the file, remove its first and last lines`);
    if (schema === undefined) return;
    this.schemas.push(schema);
    this.hasLateSchema ||= this.linesCount > 0;
    this.#defaultVersion = Math.max(this.#defaultVersion, schema.version);
    await this.#payloads.add(schema, schema.version === this.#defaultVersion);
  }

  #addMessage(given: GivenMessage, line: number): Promise<void> | void {
    const place = { index: this.linesCount++, line };
    const note: Note = (kind, text) => this.#note(line, kind, text);
    const message = this.#payloads.encoded(given, note);
    entryOf(message, { index: place.index, nowMs: Date.now() });
    const version = versionNumber(message.metadata.schemaVersion);
    if (version !== undefined && !this.#payloads.has(version))
      note(`version ${version}`, `neither the file nor the topic has schema version ${version}: its messages keep that number`);
    this.#addPartition(message, note);
    if (isChunk(message) || isPacked(message)) return this.#addPacked(message, place, note);
    this.messagesCount += messagesCountOf(message);
  }

  async #addPacked(message: GivenMessage, place: Place, note: Note): Promise<void> {
    if (isChunk(message)) {
      if (await this.#chunks.add(message, place, note)) this.messagesCount++;
      return;
    }
    const fault = await unpackingFault(message, note);
    if (fault === undefined) this.messagesCount += messagesCountOf(message);
    // An export copies corrupt entries as they are, and must stay importable.
    else if (this.hasHeader) this.#leaveOut([place], fault);
    else throw new LineFault(fault);
  }

  #addPartition({ partition, metadata: { partitionKey }, kafkaTopic, isExported }: GivenMessage, note: Note): void {
    this.#kafkaTopic ??= kafkaTopic;
    if (kafkaTopic !== undefined && kafkaTopic !== this.#kafkaTopic)
      note('topics', 'the file holds several Kafka topics, which all go into this one');
    if (partition === undefined || kafkaTopic !== undefined) return;
    if (this.hasHeader && partition >= this.partitions) throw new LineFault(`the export has no partition ${partition}`);
    this.partitions = Math.max(this.partitions, partition + 1);
    this.isExported &&= isExported;
    if (partitionKey === undefined) this.keylessPartitions = Math.max(this.keylessPartitions, partition + 1);
    else if (!this.hasHeader) this.keys.add(partitionKey, partition);
  }

  #leaveOut(places: readonly Place[], cause: string): void {
    for (const { index, line } of places) {
      this.leftOut.add(index);
      this.#note(line, `left out: ${cause.replaceAll(/\d/g, '')}`, `not imported, because ${cause}`);
    }
  }

  #note(line: number, kind: string, text: string): void {
    const known = this.#notes.get(kind);
    if (known !== undefined) known.count++;
    else if (this.#notes.size < 100) this.#notes.set(kind, { line, text, count: 1 });
  }
}
