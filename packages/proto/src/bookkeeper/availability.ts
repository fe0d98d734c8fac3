import type { ListEntriesReply } from '../bookie/service.ts';
import { protoErrors } from '../errors.ts';
import type { EntryId } from '../ids.ts';
import { readInt64, writeInt64 } from '../wire/int64.ts';

type Runs = ListEntriesReply['runs'];

/** Runs of `size` consecutive ids that start at `first`, `first + period`, ... `last`. */
interface Group {
  first: number;
  last: number;
  size: number;
  period: number;
}

const headerBytes = 64;
const groupBytes = 24;
const int32Max = 0x7fff_ffff;
/** A few bytes can describe any number of runs. */
const runsMax = 10_000_000;

/**
 * The `availabilityOfEntriesOfLedger` field: a 64-byte header (version 0, number of groups), then the groups.
 * Evenly spaced runs share a group, so that a striped ledger of any length fits in a frame.
 */
export function encodeAvailability(runs: Runs): Buffer {
  const groups: Group[] = [];
  for (const run of runs) {
    for (let first: number = run.first; first <= run.last; first += int32Max) {
      const size = Math.min(int32Max, run.last - first + 1);
      const group = groups.at(-1);
      const period = first - (group?.last ?? 0);
      if (group?.size === size && period <= int32Max && (group.period === 0 || group.period === period))
        Object.assign(group, { last: first, period });
      else groups.push({ first, last: first, size, period: 0 });
    }
  }
  const bytes = Buffer.alloc(headerBytes + groups.length * groupBytes);
  bytes.writeInt32BE(groups.length, 4);
  for (const [index, { first, last, size, period }] of groups.entries()) {
    const at = headerBytes + index * groupBytes;
    writeInt64(bytes, at, first);
    writeInt64(bytes, at + 8, last);
    bytes.writeInt32BE(size, at + 16);
    bytes.writeInt32BE(period, at + 20);
  }
  return bytes;
}

/** Throws `PROTO_FRAME_MALFORMED`. */
export function decodeAvailability(encoded: Uint8Array): Runs {
  const malformed = (detail: string) => protoErrors.FRAME_MALFORMED('list of entries', detail);
  const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length);
  if (bytes.length < headerBytes || bytes.readInt32BE(0) !== 0) throw malformed('unknown header');
  if (bytes.length !== headerBytes + bytes.readInt32BE(4) * groupBytes) throw malformed('its length does not match the number of groups');
  const runs: { first: EntryId; last: EntryId }[] = [];
  let count = 0;
  for (let at = headerBytes; at < bytes.length; at += groupBytes) {
    const first = readInt64(bytes, at);
    const last = readInt64(bytes, at + 8);
    const size = bytes.readInt32BE(at + 16);
    const period = bytes.readInt32BE(at + 20);
    const isOrdered = first > (runs.at(-1)?.last ?? -1) && last >= first && (last === first || period >= size);
    if (size < 1 || !isOrdered || !Number.isSafeInteger(last + size)) throw malformed('the groups overlap or do not ascend');
    const step = Math.max(period, 1);
    count += 1 + (last - first) / step;
    if (count > runsMax) throw malformed(`it has more than ${runsMax} runs`);
    for (let start = first; start <= last; start += step) {
      const previous = runs.at(-1);
      const end = (start + size - 1) as EntryId;
      if (previous?.last === start - 1) previous.last = end;
      else runs.push({ first: start as EntryId, last: end });
    }
  }
  return runs;
}
