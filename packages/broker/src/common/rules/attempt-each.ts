import { metadataErrors } from '@daybook/metadata';

/**
 * Runs `task` for one item after another, and rejects with the first error only at the end, so that one damaged item does not block the rest.
 * A metadata outage stops the loop at once, because every item would wait for a timeout.
 */
export async function attemptEach<T>(items: Iterable<T>, task: (item: T) => Promise<void>): Promise<void> {
  let failure: { error: unknown } | undefined;
  for (const item of items) {
    try {
      await task(item);
    } catch (error) {
      if (metadataErrors.UNAVAILABLE.is(error)) throw error;
      failure ??= { error };
    }
  }
  if (failure !== undefined) throw failure.error;
}
