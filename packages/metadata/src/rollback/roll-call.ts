import type { BookieId } from '@daybook/proto';
import { type Clock, DaybookError } from '@daybook/runtime';
import { advertisesRollCall } from '../bookies/bookie-record.ts';
import type { MetadataStore } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { readReportVersion, readRollback } from './rollback.ts';

const pollMsMin = 25;
const pollMsMax = 500;
const reportWaitMs = 5_000;

interface Registration {
  readonly name: string;
  readonly supportsRollCall: boolean;
  readonly progressVersion: number | undefined;
}

/**
 * A process without a disk cannot tell whether the metadata is current, so it asks the bookies. True once one has advanced its
 * progress key, or if no registered bookie supports roll calls. False after a rollback, or if none responds in time.
 */
export async function callRoll(store: MetadataStore, clock: Clock): Promise<boolean> {
  const deadlineMs = clock.monoMs() + store.sessionTimeoutMs * 1.5;
  let before = new Map<string, number | undefined>();
  for (let pauseMs = pollMsMin; ; pauseMs = Math.min(2 * pauseMs, pollMsMax)) {
    const bookies = await readRegistrations(store);
    if (bookies.length === 0) return (await store.children(paths.rollback.allProgress)).length === 0;
    if (!bookies.some(({ supportsRollCall }) => supportsRollCall)) return true;
    // Registering proves nothing: a bookie that reconnects does so before it compares the metadata with its disk.
    if (bookies.some(({ name, progressVersion }) => before.has(name) && before.get(name) !== progressVersion)) return true;
    if ((await readRollback(store)) !== undefined || clock.monoMs() >= deadlineMs) return false;
    if (bookies.some(({ name }) => !before.has(name))) await store.put(paths.rollback.rollCall, Buffer.alloc(0), 'any');
    before = new Map(bookies.map(({ name, progressVersion }) => [name, progressVersion]));
    await clock.sleep(pauseMs);
  }
}

/**
 * Returns the bookies that rewrite their report on request. A report that merely exists proves nothing:
 * metadata copied during an earlier rollback holds the reports of that time. Bookies without a report are not waited for.
 */
export async function callForReports(store: MetadataStore, clock: Clock, bookieIds: readonly BookieId[]): Promise<BookieId[]> {
  const deadlineMs = clock.monoMs() + reportWaitMs;
  const readVersions = (): Promise<(number | undefined)[]> => Promise.all(bookieIds.map((bookieId) => readReportVersion(store, bookieId)));
  const before = await readVersions();
  for (let pauseMs = pollMsMin; ; pauseMs = Math.min(2 * pauseMs, pollMsMax)) {
    const versions = await readVersions();
    const isComplete = before.every((version, index) => version === undefined || version !== versions[index]);
    if (isComplete || clock.monoMs() >= deadlineMs) return bookieIds.filter((_, index) => versions[index] !== before[index]);
    await store.put(paths.rollback.rollCall, Buffer.alloc(0), 'any');
    await clock.sleep(pauseMs);
  }
}

async function readRegistrations(store: MetadataStore): Promise<Registration[]> {
  const registrations: Registration[] = [];
  for (const parent of [paths.availableBookies, paths.readOnlyBookies]) {
    const names = (await store.children(parent)).filter((name) => `${parent}/${name}` !== paths.readOnlyBookies);
    registrations.push(...(await Promise.all(names.map((name) => readRegistration(store, parent, name)))).flat());
  }
  return registrations;
}

/** Empty if the registration has just expired or cannot be decoded, because neither is evidence of an older bookie. */
async function readRegistration(store: MetadataStore, parent: string, name: string): Promise<Registration[]> {
  const [record, progress] = await Promise.all([store.get(`${parent}/${name}`), store.get(`${paths.rollback.allProgress}/${name}`)]);
  if (record === undefined) return [];
  try {
    return [{ name, supportsRollCall: advertisesRollCall(record.value), progressVersion: progress?.version }];
  } catch (error) {
    if (!(error instanceof DaybookError)) throw error;
    return [];
  }
}
