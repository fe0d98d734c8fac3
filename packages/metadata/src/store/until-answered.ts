import { metadataErrors } from './errors.ts';

/** Repeats a write at once while its outcome is unknown, at most `attemptsMax` times. The write must be safe to repeat. */
export async function untilAnswered<T>(attemptsMax: number, write: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await write();
    } catch (error) {
      if (!metadataErrors.UNAVAILABLE.is(error) || attempt >= attemptsMax) throw error;
    }
  }
}
