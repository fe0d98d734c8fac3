import type { StoredEntry } from '@daybook/broker';
import {
  atCut,
  committedIn,
  type Definitions,
  type EntryRange,
  noTransactions,
  origin,
  type TopicEnd,
  type TopicStart,
  type TransactionCut,
  withoutAcknowledgements,
} from '@daybook/broker/backup';
import type { CompletedBackup } from '@daybook/broker/internal';
import { comparePositions, type EntryId, type Position, parseTopicName, partitionedTopicOf } from '@daybook/proto';
import { crc32c, forEachOf } from '@daybook/runtime';
import { bytesText } from '../../terminal/output.ts';
import { type BrokerCalls, ignoring, topicsAtOnceMax } from './broker-calls.ts';
import { isSameCluster, readCatalog, type Source, type Summary } from './catalog.ts';
import type { Progress } from './progress.ts';
import {
  backupIdAt,
  backupIdOf,
  type DescribedSegment,
  isDamage,
  type Manifest,
  type Repository,
  type Segment,
  type SegmentLabel,
  type TopicBackup,
} from './repository.ts';
import { compactedRange, TopicSource } from './topic-source.ts';

export interface BackupParts {
  readonly calls: BrokerCalls;
  readonly repository: Repository;
  readonly progress: Progress;
  /** Reuses nothing of complete backups. */
  readonly isFull?: boolean | undefined;
  readonly segmentBytes?: number;
}

export interface BackupResult {
  readonly manifest: Manifest;
  readonly copiedBytes: number;
}

interface Draft {
  readonly name: string;
  readonly start: TopicStart;
  readonly segments: Segment[];
  end?: TopicEnd;
}

/** A broker of release 0.7.0 reports no cut. */
type Listing = Definitions & { readonly topics: string[]; readonly cut?: TransactionCut };
type EarlierTopic = Summary['topics'][number];

const startRoundsMax = 3;
const segmentBytesDefault = 64 * 1024 * 1024;

export async function takeBackup(parts: BackupParts): Promise<BackupResult> {
  const source = new TopicSource(parts.calls, parts.progress);
  return new Backup(parts, source).run().finally(() => source.close());
}

class Backup {
  readonly #id: string;
  readonly #parts: BackupParts;
  readonly #source: TopicSource;
  readonly #drafts = new Map<string, Draft>();
  readonly #done: TopicBackup[] = [];
  /** Segments that interrupted backups have written since the previous complete one, by topic. */
  readonly #leftovers = new Map<string, DescribedSegment[]>();
  #clusterId: string | undefined;
  #objectsCount = 0;
  #copiedBytes = 0;

  constructor(parts: BackupParts, source: TopicSource) {
    this.#id = backupIdAt(parts.calls.clock.wallMs());
    this.#parts = parts;
    this.#source = source;
  }

  /**
   * All subscription positions are taken before the cut of transactions, and all ends after it. So if the backup has an acknowledgement,
   * it also has whatever the consumer published before it. Topics that appear later are therefore copied without acknowledgements.
   */
  async run(): Promise<BackupResult> {
    const isIncluded = committedIn(await this.#startTopicsUntilCut());
    await this.#endTopics();
    // After the ends, so that every message has its schema version.
    const { topics, cut: _cut, ...definitions } = await this.#list();
    await this.#startTopics(topics, { isLate: true });
    await this.#endGrownTopicsAgain();
    await this.#endTopics();
    for (const draft of this.#drafts.values()) Object.assign(draft, atCut(draft.start, draft.end as TopicEnd, isIncluded));
    const previous = await this.#findEarlierCopies();
    await this.#each(this.#drafts.keys(), (name) => this.#copyTopic(this.#drafts.get(name) as Required<Draft>, previous.get(name)));
    const manifest = { id: this.#id, definitions, topics: this.#done.sort((a, b) => (a.name < b.name ? -1 : 1)) };
    await this.#parts.repository.commit(manifest);
    await this.#report();
    return { manifest, copiedBytes: this.#copiedBytes };
  }

  /** Returns the topics of this cluster's previous backup, and collects what interrupted ones have written since. */
  async #findEarlierCopies(): Promise<Map<string, EarlierTopic>> {
    const { repository, isFull } = this.#parts;
    const source: Source = { clusterId: this.#clusterId, topics: Array.from(this.#drafts.values(), ({ name, start }) => ({ name, ...start })) };
    const isOwn = (backup: Summary): boolean => isSameCluster(source, backup);
    const previous = (await readCatalog(repository, isOwn)).backups.find(isOwn);
    const complete = new Set(await repository.ids());
    await forEachOf(await repository.sizes('data/'), topicsAtOnceMax, async ([key, bytes]) => {
      const id = backupIdOf(key);
      if (id <= (previous?.id ?? '') || id === this.#id || complete.has(id)) return;
      const found = await repository.describeSegment({ key, bytes });
      if (found?.segment.kind !== 'log') return;
      const [{ name, created }] = found.source.topics;
      if (this.#drafts.get(name)?.start.created !== created || !isSameCluster(found.source, source)) return;
      this.#leftovers.getOrInsertComputed(name, () => []).push(found);
    });
    return new Map(isFull ? [] : previous?.topics.map((topic) => [topic.name, topic]));
  }

  /** Records the success for the cluster's metric. The backup is complete even if this fails. */
  async #report(): Promise<void> {
    const { calls, repository, progress } = this.#parts;
    const { location } = repository;
    if (this.#clusterId === undefined) return;
    const previous = await calls
      .json<CompletedBackup | undefined>('PUT', 'backup/completed', { id: this.#id, location })
      .catch((error: Error) => void progress.warn(`the cluster's metric does not show this backup: ${error.message}`));
    if (previous?.location === location && !(await repository.ids()).includes(previous.id))
      progress.warn(`the previous backup, ${previous.id}, is no longer in ${location}: unless it was deleted, check the mount or bucket`);
  }

  async #unlessDamaged<T>(reading: Promise<T>): Promise<T | undefined> {
    return reading.catch((error: Error) => {
      if (!isDamage(error)) throw error;
      this.#parts.progress.warn(`the previous backup is damaged, so its messages are copied again: ${error.message}`);
      return undefined;
    });
  }

  async #list(): Promise<Listing> {
    const listing = await this.#parts.calls.json<Listing>('GET', 'backup/definitions');
    this.#clusterId = listing.clusterId;
    const listed = new Set(listing.topics);
    for (const name of this.#drafts.keys()) if (!listed.has(name)) this.#drop(name);
    return listing;
  }

  /** A cut is best taken when no topic has appeared since the last was started, because its transactions may have used that one. */
  async #startTopicsUntilCut(): Promise<TransactionCut> {
    let { topics } = await this.#list();
    for (let round = 1; ; round++) {
      await this.#startTopics(topics, { isLate: false });
      const { cut = [], ...listing } = await this.#list();
      topics = listing.topics.filter((name) => !this.#drafts.has(name));
      if (topics.length > 0 && cut.length > 0 && round < startRoundsMax) continue;
      await this.#startTopics(topics, { isLate: true });
      return cut;
    }
  }

  /** The compacted view is copied now, because a later compaction may drop a key's value in favour of one that the backup will not have. */
  #startTopics(topics: readonly string[], { isLate }: { isLate: boolean }): Promise<void> {
    return this.#each(topics, async (name) => {
      if (this.#drafts.has(name)) return;
      const now = await this.#source.start(name);
      const start = isLate ? { ...now, cursors: now.cursors.map(withoutAcknowledgements), transactionMark: undefined } : now;
      const draft: Draft = { name, start, segments: [] };
      this.#drafts.set(name, draft);
      this.#parts.progress.tell(`recording subscriptions: ${this.#drafts.size} topics`);
      await this.#copy(draft, 'compacted', compactedRange(start));
    });
  }

  #endTopics(): Promise<void> {
    const names = [...this.#drafts.values()].flatMap(({ name, end }) => (end === undefined ? name : []));
    return this.#each(names, (name) => this.#end(name));
  }

  async #end(name: string): Promise<void> {
    const draft = this.#drafts.get(name) as Draft;
    draft.end = await this.#source.end(name, draft.start.transactionMark ?? noTransactions);
  }

  /** A segment that was split after its end was recorded has stored more since. Without that, its children would follow a gap. */
  #endGrownTopicsAgain(): Promise<void> {
    const wholeOf = ({ name }: Draft): string => partitionedTopicOf(parseTopicName(name)).full;
    const drafts = [...this.#drafts.values()];
    const grown = new Set(drafts.filter(({ end }) => end === undefined).map(wholeOf));
    const names = drafts.flatMap((draft) => (draft.end !== undefined && grown.has(wholeOf(draft)) ? draft.name : []));
    return this.#each(names, (name) => this.#end(name));
  }

  #each(names: Iterable<string>, work: (name: string) => Promise<void>): Promise<void> {
    return forEachOf(names, topicsAtOnceMax, (name) => work(name).catch((error: unknown) => ignoring(404)(error) ?? this.#drop(name)));
  }

  #drop(name: string): void {
    this.#drafts.delete(name);
    this.#parts.progress.warn(`${name} was deleted during the backup and is left out`);
  }

  async #copyTopic(draft: Required<Draft>, previous: EarlierTopic | undefined): Promise<void> {
    const { name, start, segments } = draft;
    const { end, lastStable, properties, sequenceIds, isTerminated } = draft.end;
    const reused = await this.#reusable(draft, previous);
    for (const segment of reused) segments.push(segment);
    const range = { created: start.created, isCompacted: false };
    await this.#copy(draft, 'log', { ...range, after: reused.at(-1)?.last ?? start.start, upTo: lastStable });
    await this.#copy(draft, 'tail', { ...range, after: lastStable, upTo: end });
    if (draft.end.hasTrimmedKeys) await this.#copyKeys(draft);
    await this.#source.release(name);
    this.#done.push({ name, ...start, properties, sequenceIds, isTerminated, segments });
  }

  /** A restore finds the other keys in the messages. */
  async #copyKeys({ name, start, segments }: Draft): Promise<void> {
    const texts = this.#source.keys(name, start.start);
    async function* batches(): AsyncGenerator<StoredEntry[]> {
      let entryId = 0;
      for await (const lines of texts) yield [{ position: { ledgerId: 0, entryId: entryId++ } as Position, payload: Buffer.from(lines) }];
    }
    const description = { backup: this.#id, topic: name, kind: 'keys' };
    const written = await this.#parts.repository.write(`data/${this.#id}-${this.#objectsCount++}`, { description, batches: batches() });
    segments.push({ ...written, kind: 'keys', last: origin, lastChecksum: 0 });
  }

  async #reusable({ name, start: { created, start }, end }: Required<Draft>, previous: EarlierTopic | undefined): Promise<Segment[]> {
    const reused: Segment[] = [];
    for (const segment of previous?.created === created && comparePositions(previous.start, start) <= 0 ? previous.segments : []) {
      if (segment.kind !== 'log' || comparePositions(segment.last, start) <= 0) continue;
      if ((await this.#unlessDamaged(this.#parts.repository.read(segment))) === undefined) break;
      reused.push(segment);
    }
    for (const { after, segment } of this.#leftovers.get(name)?.sort((a, b) => comparePositions(a.after, b.after)) ?? []) {
      const reached = reused.at(-1)?.last;
      // Only the first segment may begin with entries that have been trimmed since.
      const isNext = reached === undefined ? comparePositions(after, start) <= 0 : comparePositions(after, reached) === 0;
      if (isNext && comparePositions(segment.last, start) > 0) reused.push(segment);
    }
    const newest = reused.at(-1);
    if (newest === undefined || comparePositions(newest.last, end.lastStable) > 0) return [];
    // A source that was rolled back to a copy of its disks reuses positions for other messages.
    const after: Position = { ...newest.last, entryId: (newest.last.entryId - 1) as EntryId };
    for await (const { entries } of this.#source.pages(name, { created, after, upTo: newest.last, isCompacted: false }))
      if (entries.some(({ payload }) => crc32c(payload) === newest.lastChecksum)) return reused;
    return [];
  }

  async #copy({ name, start: { created }, segments, end }: Draft, kind: Segment['kind'], range: EntryRange): Promise<void> {
    const { repository, progress, segmentBytes = segmentBytesDefault } = this.#parts;
    const pages = this.#source.pages(name, range, kind === 'tail' ? end?.uncommitted : []);
    const next = async (): Promise<readonly StoredEntry[] | undefined> => {
      for (let page = await pages.next(); !page.done; page = await pages.next()) if (page.value.entries.length > 0) return page.value.entries;
      return undefined;
    };
    const counted = (batch: readonly StoredEntry[]): number => {
      const bytes = batch.reduce((sum, { payload }) => sum + payload.length, 0);
      this.#copiedBytes += bytes;
      progress.tell(`copying: ${bytesText(this.#copiedBytes)}, ${this.#done.length} of ${this.#drafts.size} topics done`);
      return bytes;
    };
    let entries = await next();
    /** Completes the label, which an object stores after its entries. */
    async function* oneSegment(label: SegmentLabel): AsyncGenerator<readonly StoredEntry[]> {
      for (let bytes = 0; entries !== undefined && bytes < segmentBytes; entries = await next()) {
        const last = entries.at(-1) as StoredEntry;
        Object.assign(label, { last: last.position, lastChecksum: crc32c(last.payload) });
        bytes += counted(entries);
        yield entries;
      }
    }
    for (let { after } = range; entries !== undefined;) {
      const label = { backup: this.#id, topic: name, kind, clusterId: this.#clusterId, created, after, last: after, lastChecksum: 0 };
      const written = await repository.write(`data/${this.#id}-${this.#objectsCount++}`, { description: label, batches: oneSegment(label) });
      segments.push({ ...written, kind, last: label.last, lastChecksum: label.lastChecksum });
      after = label.last;
    }
  }
}
