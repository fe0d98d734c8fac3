import type { Clock } from '../base/clock.ts';
import { defineErrors } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import { Backoff } from './retry.ts';

export const casErrors = defineErrors('CAS', {
  CONTENDED: {
    retry: 'later',
    text: (what: string, attempts: number) => `the update of ${what} conflicted with concurrent changes ${attempts} times in a row: try again`,
  },
});

/** A versioned value elsewhere, usually in the metadata store. */
export interface CasTarget<Value, Version> {
  /** What it is, for error texts. */
  readonly name: string;
  read(): Promise<{ value: Value; version: Version }>;
  /** Writes only if the version is still this one; resolves to the new version. */
  write(value: Value, version: Version): Promise<Version>;
  /** Is this error of `write` the answer "it has another version"? */
  isConflict(error: unknown): boolean;
}

export interface CasLoopOptions<Value, Version> {
  target: CasTarget<Value, Version>;
  /**
   * The new value, or `undefined` when there is nothing to change. Pure, called again for every re-read value; throws to give up.
   * A write whose answer got lost may have happened: then the re-read value has the change already, and `undefined` is the right answer.
   */
  transform: (value: Value) => Value | undefined;
  /** With both, a conflict is followed by a backoff; otherwise only by the round trip of the next read. */
  clock?: Clock;
  random?: Random;
  attemptsMax?: number;
  /** A value the caller knows (as it was read before): saves the first read. */
  known?: { value: Value; version: Version };
}

export interface CasResult<Value, Version> {
  value: Value;
  version: Version;
  /** False when `transform` had nothing to change. */
  isChanged: boolean;
}

/** Each conflict means that another writer succeeded, so this many writers can update one value at once. */
const attemptsWithoutBackoffMax = 1_000;

/** The one way to change shared metadata: read with version → pure transform → write if unchanged → on conflict, wait a little and re-read. */
export async function casLoop<Value, Version>(options: CasLoopOptions<Value, Version>): Promise<CasResult<Value, Version>> {
  const { target, transform, clock, random, attemptsMax = clock && random ? 20 : attemptsWithoutBackoffMax } = options;
  const backoff = random && new Backoff({ random, delayMsMin: 2, delayMsMax: 200 });
  let known = options.known;
  for (let attempt = 1; ; attempt++) {
    const { value, version } = known ?? (await target.read());
    known = undefined;
    const changed = transform(value);
    if (changed === undefined) return { value, version, isChanged: false };
    try {
      return { value: changed, version: await target.write(changed, version), isChanged: true };
    } catch (error) {
      if (!target.isConflict(error)) throw error;
      if (attempt >= attemptsMax) throw casErrors.CONTENDED(target.name, attempt, { cause: error });
    }
    if (backoff) await clock?.sleep(backoff.nextDelayMs());
  }
}
