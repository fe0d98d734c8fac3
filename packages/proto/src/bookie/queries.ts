import { Malformed } from '../errors.ts';
import { type EntryId, entryId, type LedgerId } from '../ids.ts';
import type { Addressed, BookieIdentity } from './identity.ts';
import type {
  AwaitLacReply,
  AwaitLacRequest,
  BookieCode,
  BookieInfoReply,
  CodeReply,
  FenceRequest,
  ForceRequest,
  ListEntriesReply,
  WriteLacRequest,
} from './service.ts';
import { addressed, checkMasterKey, legalIdentity, type WireCodec, wireCodec } from './wire-codec.ts';

/* Requests and replies of all calls but appending (append.ts) and reading (read.ts): messages of bookie.proto. */

const same = <T>(value: T): T => value;

export const fenceRequest = addressed<FenceRequest>('FenceRequest', ({ masterKey }) => checkMasterKey(masterKey));
export const forceRequest = addressed<ForceRequest>('ForceRequest');
export const codeReply = wireCodec<CodeReply>('CodeReply', same, same);
export const infoReply = wireCodec<BookieInfoReply>('InfoReply', same, same);

export const infoRequest = wireCodec<{ expected: BookieIdentity }, BookieIdentity>(
  'InfoRequest',
  ({ expected }) => legalIdentity(expected),
  (expected) => ({ expected }),
);

/** ReadLacRequest and ListEntriesRequest: only the ledger. */
export function ledgerRequest(name: string): WireCodec<Addressed<LedgerId>> {
  return wireCodec<{ expected: BookieIdentity; ledgerId: LedgerId }, Addressed<LedgerId>>(
    name,
    ({ expected, ledgerId }) => ({ expected: legalIdentity(expected), request: ledgerId }),
    ({ expected, request }) => ({ expected, ledgerId: request }),
  );
}

/** The entries are views of the message. */
export const lacReply = wireCodec<AwaitLacReply>(
  'LacReply',
  (reply) => {
    if ((reply.code === 'OK') !== (reply.lastEntry !== undefined)) {
      throw new Malformed(`code ${reply.code} ${reply.lastEntry ? 'with' : 'without'} an entry`);
    }
    return reply;
  },
  same,
);

/** A bookie lets nobody wait longer, whatever is asked for. */
export const awaitLacTimeoutMsMax = 60_000;

type StoredAwaitLac = Omit<AwaitLacRequest, 'after'> & { expected: BookieIdentity; nextEntryId: number };
export const awaitLacRequest = wireCodec<StoredAwaitLac, Addressed<AwaitLacRequest>>(
  'AwaitLacRequest',
  ({ expected, nextEntryId, timeoutMs, ...request }) => ({
    expected: legalIdentity(expected),
    request: { ...request, after: (nextEntryId - 1) as EntryId, timeoutMs: Math.min(timeoutMs, awaitLacTimeoutMsMax) },
  }),
  ({ expected, request: { after, ...request } }) => ({ ...request, expected, nextEntryId: after + 1 }),
);

/** The longest explicit last-add-confirmed: 16 bytes and the longest digest. */
export const explicitLacBytesMax = 36;

export const writeLacRequest = addressed<WriteLacRequest>('WriteLacRequest', ({ masterKey, explicitLac }) => {
  checkMasterKey(masterKey);
  if (explicitLac.length < 16 || explicitLac.length > explicitLacBytesMax) throw new Malformed(`an explicit LAC of ${explicitLac.length} bytes`);
});

export const listEntriesReply = wireCodec<{ code: BookieCode; runs: number[] }, ListEntriesReply>(
  'ListEntriesReply',
  ({ code, runs }) => ({ code, runs: runsOf(runs) }),
  ({ code, runs }) => ({ code, runs: runs.flatMap(({ first, last }, index) => [first - ((runs[index - 1]?.last ?? -1) + 1), last - first + 1]) }),
);

/** Two numbers make a run: ids missing since the one before, ids that it has. */
function runsOf(numbers: readonly number[]): ListEntriesReply['runs'] {
  if (numbers.length % 2 !== 0) throw new Malformed('a run is truncated');
  const runs: ListEntriesReply['runs'][number][] = [];
  let next = 0;
  for (let i = 0; i < numbers.length; i += 2) {
    const first = next + (numbers[i] as number);
    const count = numbers[i + 1] as number;
    next = first + count;
    if (count < 1 || (i > 0 && numbers[i] === 0) || !Number.isSafeInteger(next)) throw new Malformed('runs must be disjoint and ascending');
    runs.push({ first: entryId(first), last: entryId(next - 1) });
  }
  return runs;
}
