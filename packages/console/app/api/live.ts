import { keepPreviousData, type Query, useQuery, useQueryClient } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { CallFailed, call } from './rest.ts';

/* Data that is read again and again while somebody looks, and how old it is when that fails. */

export const everyMsMin = 2000;
const everyMsMax = 30_000;
/** An answer that is this much later than the last ones is overdue. */
const patienceMs = 5000;
/** The durations of the last two requests for each key. */
const durationsMs = new Map<string, readonly number[]>();

/** One slow answer does not count. */
const usualMs = (key: string): number => Math.min(...(durationsMs.get(key) ?? [0]));
/** A cluster that takes long to answer is asked less often, so that looking at it costs it about a twentieth of a CPU. */
const intervalMs = (key: string): number => Math.min(everyMsMax, Math.max(everyMsMin, 20 * usualMs(key)));

export const isForbidden = (error: unknown): boolean => error instanceof CallFailed && error.isForbidden;

export interface Live<T> {
  /** Undefined also once its subject has been deleted. */
  readonly data: T | undefined;
  readonly error: Error | null;
  readonly isPlaceholderData: boolean;
}

export function useLive<T>(path: string, isWanted = true): Live<T> {
  return useLiveResult(path, (signal) => call<T>(path, { signal }), isWanted);
}

export function useLiveResult<T>(key: string, read: (signal: AbortSignal) => Promise<T>, isWanted = true): Live<T> {
  const { data, error, isPlaceholderData } = useQuery({
    queryKey: [key],
    meta: { isLive: true },
    enabled: isWanted,
    queryFn: async ({ signal }) => {
      const beginMs = performance.now();
      const answer = await read(signal).catch((failure: unknown) => {
        // The answer that ends an outage may be slow, which must not delay the next one.
        durationsMs.delete(key);
        throw failure;
      });
      durationsMs.set(key, [durationsMs.get(key)?.at(-1) ?? 0, performance.now() - beginMs]);
      return answer;
    },
    refetchInterval: ({ state }) => !isForbidden(state.error) && (state.error === null ? intervalMs(key) : everyMsMin),
    // Polling pauses in a hidden tab.
    refetchOnWindowFocus: true,
    placeholderData: keepPreviousData,
  });
  return { data: error instanceof CallFailed && error.isMissing ? undefined : data, error, isPlaceholderData };
}

function staleAgeMs({ queryKey, state: { data, dataUpdatedAt, error } }: Query): number {
  const key = String(queryKey[0]);
  const ageMs = Date.now() - dataUpdatedAt;
  if (data === undefined || (error instanceof CallFailed && error.isMissing)) return 0;
  return error !== null || ageMs > intervalMs(key) + usualMs(key) + patienceMs ? ageMs : 0;
}

/** The age of the oldest data on the page whose refresh has failed or is overdue. Undefined while it is current. */
export function useStaleAgeMs(): number | undefined {
  const client = useQueryClient();
  const [ageMs, setAgeMs] = useState(0);
  useEffect(() => {
    const filters = { type: 'active', predicate: ({ meta }: Query): boolean => meta?.isLive === true } as const;
    let wasStale = false;
    const timer = setInterval(() => {
      const oldestMs = Math.max(0, ...client.getQueryCache().findAll(filters).map(staleAgeMs));
      // What is asked for rarely may be from before the outage, although it is not yet due.
      if (oldestMs > 0 && !wasStale) void client.refetchQueries(filters, { cancelRefetch: false });
      wasStale = oldestMs > 0;
      setAgeMs(oldestMs);
    }, 500);
    return () => clearInterval(timer);
  }, [client]);
  return ageMs === 0 ? undefined : ageMs;
}
