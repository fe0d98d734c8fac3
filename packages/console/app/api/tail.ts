import { useEffect, useState } from 'react';
import { type Message, pageLengthMax, type Scan, type ScanPage, scan } from './messages.ts';
import { CallFailed } from './rest.ts';

export const tailLengthMax = 500;
const pauseMsMin = 500;
/** After so many full pages in a row, the topic is faster than the tail, which then skips to the newest messages. */
const pagesBehindMax = 5;

export interface Tail {
  /** Newest first. */
  readonly messages: readonly Message[];
  readonly heldBy: ScanPage['heldBy'] | undefined;
  readonly hasSkipped: boolean;
  readonly error: Error | null;
}

/** How far the tail has read. */
interface Place {
  cursor?: string | undefined;
}

const noTail: Tail = { messages: [], heldBy: undefined, hasSkipped: false, error: null };

/** The matches after the cursor `from`, as they arrive. It keeps them while it is paused, and then continues where it stopped. */
export function useTail({ topic, filter }: Scan, from: string | undefined, isOn: boolean): Tail {
  const [tail, setTail] = useState(noTail);
  const [place] = useState<Place>({});
  // The pages before the tail have been read again, and now include its messages.
  useEffect(() => {
    place.cursor = from;
    setTail(noTail);
  }, [from, place]);
  useEffect(() => {
    if (!isOn || from === undefined) return undefined;
    const stop = new AbortController();
    void follow({ topic, filter }, place, setTail, stop.signal);
    return () => stop.abort();
  }, [topic, filter, from, isOn, place]);
  return tail;
}

type Update = (change: (before: Tail) => Tail) => void;

async function follow(search: Pick<Scan, 'topic' | 'filter'>, place: Place, update: Update, stop: AbortSignal): Promise<void> {
  let lastTookMs = 0;
  for (let pagesBehind = 0; !stop.aborted;) {
    const startMs = performance.now();
    const skips = pagesBehind >= pagesBehindMax;
    const asked = skips
      ? ({ direction: 'backward', count: tailLengthMax } as const)
      : ({ direction: 'forward', cursor: place.cursor, count: pageLengthMax } as const);
    const page = await scan({ ...search, ...asked }, stop).catch((error: Error) => error);
    if (stop.aborted) return;
    if (page instanceof Error) {
      update((before) => ({ ...before, error: page }));
      if (page instanceof CallFailed && page.isForbidden) return;
      pagesBehind = 0;
    } else {
      pagesBehind = page.stoppedBy === 'end' || skips ? 0 : pagesBehind + 1;
      place.cursor = skips ? page.end : page.cursor;
      update((before) => extended(before, page, skips));
    }
    // A search that is expensive runs less often. A failure or one slow answer says nothing about its cost.
    const tookMs = page instanceof Error ? 0 : performance.now() - startMs;
    const usualMs = Math.min(tookMs, lastTookMs);
    lastTookMs = tookMs;
    await new Promise((resolve) => setTimeout(resolve, pagesBehind > 0 ? usualMs : Math.max(pauseMsMin, 4 * usualMs)));
  }
}

/** After a skip the page is newest first, and may repeat messages of the tail. */
function extended({ messages, hasSkipped }: Tail, { messages: added, heldBy }: ScanPage, skips: boolean): Tail {
  const newestFirst = skips ? added : added.toReversed();
  return { messages: [...newestFirst, ...messages].slice(0, tailLengthMax), heldBy, hasSkipped: hasSkipped || skips, error: null };
}
