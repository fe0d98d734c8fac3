import { bookkeeper, entryEntryId, entryLedgerId, readEntriesCountMax } from '@daybook/proto';
import type { Read } from './reads.ts';
import type { Session } from './session.ts';

const { encodeV2Response, statusOfCode, v2Flag } = bookkeeper;

type ReadRequest = Extract<bookkeeper.V2Request, { kind: 'read' | 'batchRead' }>;

/** The largest frame that Apache's client accepts by default. */
const batchResponseBytesMax = 5 * 1024 * 1024;
const batchResponseHeadBytes = 36;

export function serveV2(request: bookkeeper.V2Request, session: Session): void {
  if (request.kind === 'auth') {
    const message = session.access.authenticate(request.message);
    if (message === undefined) session.finish('close');
    else session.send(encodeV2Response({ kind: 'auth', message }));
    return;
  }
  const status = session.access.refusal(request.version === 2);
  if (request.kind !== 'add') {
    if (status === undefined) read(request, session);
    else session.send(readResponse(request, status, []));
    return;
  }
  const { masterKey, body, flags } = request;
  const ledgerId = entryLedgerId(body);
  const entryId = entryEntryId(body);
  const isRecovery = (flags & v2Flag.RECOVERY_ADD) !== 0;
  const isPriority = (flags & v2Flag.HIGH_PRIORITY) !== 0;
  if (status !== undefined) session.send(encodeV2Response({ kind: 'add', status, ledgerId, entryId }));
  else session.adds.add({ txnId: undefined, ledgerId, entryId, masterKey, body, isRecovery, isPriority });
}

function read(request: ReadRequest, session: Session): void {
  session.adds.flush();
  session.reads.read({
    ledgerId: request.ledgerId,
    entryId: request.entryId,
    fenceWithKey: (request.flags & v2Flag.DO_FENCING) === 0 ? undefined : (request.masterKey ?? Buffer.alloc(0)),
    isPriority: (request.flags & v2Flag.HIGH_PRIORITY) !== 0,
    range: rangeOf(request),
    wantsLac: false,
    respond: (code, entries) => session.send(readResponse(request, statusOfCode(code), entries)),
  });
}

function rangeOf(request: ReadRequest): Read['range'] {
  if (request.kind === 'read') return undefined;
  const limit = (requested: number, max: number): number => (requested > 0 ? Math.min(requested, max) : max);
  return { countMax: limit(request.maxCount, readEntriesCountMax), bytesMax: limit(request.maxSize, batchResponseBytesMax) - batchResponseHeadBytes };
}

function readResponse(request: ReadRequest, status: number, entries: readonly Buffer[]): Buffer {
  const { ledgerId, entryId } = request;
  if (request.kind === 'read') return encodeV2Response({ kind: 'read', status, ledgerId, entryId, body: entries[0] });
  return encodeV2Response({ kind: 'batchRead', status, ledgerId, entryId, requestId: request.requestId, entries });
}
