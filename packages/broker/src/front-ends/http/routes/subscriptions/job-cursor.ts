import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { parseOffsetTime } from '../../../../common/codecs/iso-time.ts';
import { type JobPlaces, type ListedJob, type ListedState, listedStates, type PartitionJobs } from '../../../../common/contract/jobs.ts';
import type { ScanCursor } from '../../../../common/contract/scan.ts';
import { Refused } from '../../../shared/error-mapping.ts';

/** Bounds what a forged cursor unpacks to. */
const cursorBytesMax = 2 * 1024 * 1024;

/** Where a partition's jobs of one state go on. Null: it has no more. */
type Place = readonly [ledgerId: number, entryId: number, index: number] | null;

export interface PartitionAnswer {
  /** Its full name. */
  readonly partition: string;
  readonly result: PartitionJobs;
}

/** How far a listing has come in each state and partition. What it does not name begins at its first job. */
export class JobCursor {
  /** By state, and then by partition. Null: no partition has more jobs of that state. */
  readonly #places: Map<ListedState, Map<string, Place> | null> = new Map();

  constructor(text: string | undefined) {
    if (text === undefined || text === '') return;
    const stored = unpacked(text);
    if (!isListOfPairs(stored, (state, places) => listedStates.includes(state as ListedState) && (places === null || isListOfPairs(places, isPlace))))
      throw new Refused(400, 'after must be the value of next from an earlier response');
    for (const [state, places] of stored as [ListedState, [string, Place][] | null][]) this.#places.set(state, places && new Map(places));
  }

  placesIn(partition: string): JobPlaces {
    const places: JobPlaces = {};
    for (const [state, byPartition] of this.#places) {
      const place = byPartition === null ? null : byPartition.get(partition);
      if (place !== undefined) places[state] = place && ({ ledgerId: place[0], entryId: place[1], index: place[2] } as ScanCursor);
    }
    return places;
  }

  /** Takes up to `countMax` jobs of one state from the partitions, oldest first, and moves past them. */
  take(state: ListedState, answers: readonly PartitionAnswer[], countMax: number): ListedJob[] {
    const known = this.#places.get(state);
    if (known === null) return [];
    const places = known ?? new Map<string, Place>();
    const taken = inOrder(state, answers).slice(0, countMax);
    const byAnswer = Map.groupBy(taken, ({ answer }) => answer);
    for (const answer of answers) {
      const page = answer.result.pages?.[state];
      if (page === undefined) continue;
      const next = page.places[byAnswer.get(answer)?.length ?? 0] ?? page.end;
      places.set(answer.partition, next && [next.ledgerId, next.entryId, next.index]);
    }
    this.#places.set(state, answers.every(({ partition }) => places.get(partition) === null) ? null : places);
    return taken.map(({ job }) => job);
  }

  /** Undefined once these states have no more jobs. */
  textFor(states: readonly ListedState[]): string | undefined {
    if (states.every((state) => this.#places.get(state) === null)) return undefined;
    const stored = Array.from(this.#places, ([state, places]) => [state, places && [...places]]);
    return deflateRawSync(JSON.stringify(stored)).toString('base64url');
  }
}

/** Each partition keeps its own order, whatever its producers' clocks say, so that one place tells how far it has been listed. */
function inOrder(state: ListedState, answers: readonly PartitionAnswer[]): { job: ListedJob; answer: PartitionAnswer }[] {
  const all = answers.flatMap((answer) => {
    // Release 0.7.0 has no pages.
    const jobs = answer.result.pages?.[state]?.jobs ?? answer.result.jobs.filter((job) => job.state === state);
    let timeMs = Number.NEGATIVE_INFINITY;
    return jobs.map((job) => {
      timeMs = Math.max(timeMs, parseOffsetTime(job.publishTime) ?? 0);
      return { job, answer, timeMs };
    });
  });
  return all.sort((one, other) => one.timeMs - other.timeMs);
}

/** Undefined for anything but a cursor's text. */
function unpacked(text: string): unknown {
  try {
    return JSON.parse(inflateRawSync(Buffer.from(text, 'base64url'), { maxOutputLength: cursorBytesMax }).toString());
  } catch {
    return undefined;
  }
}

function isListOfPairs(list: unknown, isValid: (name: string, value: unknown) => boolean): boolean {
  return Array.isArray(list) && list.every((pair) => Array.isArray(pair) && typeof pair[0] === 'string' && isValid(pair[0], pair[1]));
}

function isPlace(_partition: string, place: unknown): boolean {
  return place === null || (Array.isArray(place) && place.length === 3 && place.every((part) => Number.isSafeInteger(part) && part >= 0));
}
