import { cliErrors } from '../common/errors.ts';

export interface StoreOptions {
  store(payload: Buffer): Promise<void>;
  /** Names the payload with this 1-based number: `line 7`. */
  nameOf(number: number): string;
  /** Interrupts a source that is waiting for input. */
  stopReading(): void;
}

/** Payloads up to this size are assumed to be below every size limit. */
const smallBytes = 256;
const inFlightMax = 1_000;
const inFlightBytesMax = 8 * 1024 * 1024;

/** Stores payloads in order, many at a time. Stops at the first failure with `CLI_NOT_STORED`, which says what was stored. */
export async function storeAll(payloads: Iterable<Buffer> | AsyncIterable<Buffer>, { store, nameOf, stopReading }: StoreOptions): Promise<void> {
  const failures = new Map<number, Error>();
  const inFlight: Promise<void>[] = [];
  let inFlightBytes = 0;
  let largestBytes = smallBytes;
  let count = 0;
  const send = async (payload: Buffer, number: number): Promise<void> => {
    try {
      await store(payload);
    } catch (error) {
      failures.set(number, error as Error);
      stopReading();
    }
  };
  try {
    for await (const payload of payloads) {
      if (failures.size > 0) break;
      inFlight.push(send(payload, ++count));
      inFlightBytes += payload.length;
      // The largest payload so far may exceed a size limit. Waiting for it keeps later ones from being stored after a gap.
      if (payload.length <= largestBytes && inFlight.length < inFlightMax && inFlightBytes < inFlightBytesMax) continue;
      largestBytes = Math.max(largestBytes, payload.length);
      await Promise.all(inFlight.splice(0));
      inFlightBytes = 0;
    }
  } catch (error) {
    if (failures.size === 0) failures.set(++count, error as Error);
  }
  await Promise.all(inFlight);
  if (failures.size === 0) return;
  const first = Math.min(...failures.keys());
  const cause = failures.get(first) as Error;
  throw cliErrors.NOT_STORED(nameOf(first), cause.message, storedText(count, [...failures.keys()], nameOf), { cause });
}

function storedText(count: number, failed: number[], nameOf: (number: number) => string): string {
  const ranges: string[] = [];
  let from = 1;
  for (const gap of [...failed.sort((a, b) => a - b), count + 1]) {
    if (gap > from) ranges.push(gap - 1 === from ? nameOf(from) : `${nameOf(from)} to ${nameOf(gap - 1)}`);
    from = gap + 1;
  }
  return ranges.join(', ') || 'nothing';
}
