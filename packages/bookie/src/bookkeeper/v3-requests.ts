import { bookkeeper, type EntryId, explicitLacBytesMax, isNegative, type LedgerId, masterKeyBytes } from '@daybook/proto';
import { lacOfReply } from '../lacs.ts';
import { isId } from './adds.ts';
import type { Session } from './session.ts';

const { addFlag, encodeResponse, infoFlag, operation, readFlag, statusOfCode } = bookkeeper;
const { EOK, EBADREQ, ENOENTRY, ETOOMANYREQUESTS, EUA } = bookkeeper.status;

type Header = bookkeeper.Header;
type Body<Name extends keyof bookkeeper.Request> = NonNullable<bookkeeper.Request[Name]>;
type Result = Omit<bookkeeper.Response, 'header'>;

const longPollsMax = 4096;

/** Serves the v3 requests of one connection. */
export class V3Requests {
  readonly #session: Session;
  readonly #longPolls = new Set<AbortController>();

  constructor(session: Session) {
    this.#session = session;
    session.closed.addEventListener('abort', () => {
      for (const poll of this.#longPolls) poll.abort();
    });
  }

  serve(request: bookkeeper.Request): void {
    const { access, adds } = this.#session;
    const { header, addRequest } = request;
    if (this.#handshake(request)) return;
    const status = access.refusal(header.version === 3);
    if (status !== undefined) this.#respond(header, { status });
    else if (header.operation === operation.ADD_ENTRY && addRequest !== undefined) {
      // DEFERRED_SYNC adds are also answered after the sync. FORCE_LEDGER names no entry, so a restarted bookie could
      // not tell that it had lost an entry acknowledged earlier, and would confirm it as durable.
      const { ledgerId, entryId, masterKey, body, flag } = addRequest;
      adds.add({
        txnId: header.txnId,
        ledgerId,
        entryId,
        masterKey,
        body,
        isRecovery: flag === addFlag.RECOVERY_ADD,
        isPriority: (header.priority ?? 0) > 0,
      });
    } else {
      adds.flush();
      this.#query(request);
    }
  }

  /** False if the request is not part of the handshake. */
  #handshake({ header, authRequest }: bookkeeper.Request): boolean {
    const session = this.#session;
    if (header.operation === operation.START_TLS && session.access.needsTls) {
      this.#respond(header, { status: EOK, startTLSResponse: {} });
      session.finish('tls');
      return true;
    }
    if (header.operation !== operation.AUTH || authRequest === undefined) return false;
    const authResponse = session.access.authenticate(authRequest);
    this.#respond(header, { status: authResponse === undefined ? EUA : EOK, authResponse });
    if (authResponse === undefined) session.finish('close');
    return true;
  }

  #query(request: bookkeeper.Request): void {
    const { header, readRequest, getBookieInfoRequest } = request;
    const queue = <T extends { ledgerId: number }>(body: T | undefined, answer: (session: Session, id: LedgerId, body: T) => Promise<Result>) => {
      if (body === undefined || !isId(body.ledgerId)) this.#respond(header, { status: EBADREQ });
      else this.#enqueue(header, body.ledgerId, () => answer(this.#session, body.ledgerId as LedgerId, body));
    };
    const is = (name: keyof typeof operation): boolean => header.operation === operation[name];
    if (is('READ_ENTRY') && readRequest !== undefined) {
      if (readRequest.previousLAC === undefined || readRequest.flag === readFlag.FENCE_LEDGER) this.#read(header, readRequest);
      else this.#longPoll(header, readRequest, readRequest.previousLAC as EntryId);
    } else if (is('READ_LAC')) queue(request.readLacRequest, readLac);
    else if (is('WRITE_LAC')) queue(request.writeLacRequest, writeLac);
    else if (is('FORCE_LEDGER')) queue(request.forceLedgerRequest, force);
    else if (is('GET_LIST_OF_ENTRIES_OF_LEDGER')) queue(request.getListOfEntriesOfLedgerRequest, listEntries);
    else if (is('GET_BOOKIE_INFO')) this.#enqueue(header, -1, () => info(this.#session, getBookieInfoRequest?.requested ?? 0));
    else this.#respond(header, { status: EBADREQ });
  }

  #read(header: Header, { ledgerId, entryId, masterKey, flag }: Body<'readRequest'>): void {
    const isFencing = flag === readFlag.FENCE_LEDGER;
    this.#session.reads.read({
      ledgerId,
      entryId,
      fenceWithKey: isFencing ? (masterKey ?? Buffer.alloc(0)) : undefined,
      isPriority: (header.priority ?? 0) > 0,
      wantsLac: !isFencing,
      respond: (code, [body], maxLAC) => this.#respond(header, readResult({ status: statusOfCode(code), ledgerId, entryId, body, maxLAC })),
    });
  }

  /** Starts and ends in the ledger's queue, which paces its storage reads, and waits outside it. */
  #longPoll(header: Header, { entryId, flag, timeOut = 0, ledgerId: id }: Body<'readRequest'>, after: EntryId): void {
    const { service, reads } = this.#session;
    const ledgerId = id as LedgerId;
    const refuse = (status: number): void => this.#respond(header, readResult({ status, ledgerId, entryId }));
    const answer = (): void => {
      if (flag === readFlag.ENTRY_PIGGYBACK) this.#enqueue(header, ledgerId, () => entryAfter(this.#session, ledgerId, after));
      else this.#read(header, { ledgerId, entryId });
    };
    reads.enqueue(ledgerId, async () => {
      if (!isId(ledgerId) || !isId(after + 1) || (flag === readFlag.ENTRY_PIGGYBACK && entryId !== -1)) return refuse(EBADREQ);
      if (timeOut <= 0 || lacOfReply(await service.readLac(ledgerId)) > after || this.#session.closed.aborted) return answer();
      if (this.#longPolls.size >= longPollsMax) return refuse(ETOOMANYREQUESTS);
      const poll = new AbortController();
      this.#longPolls.add(poll);
      void service.awaitLac({ ledgerId, after, timeoutMs: timeOut, withEntry: false }, poll.signal).then(({ code }) => {
        this.#longPolls.delete(poll);
        if (code === 'TOO_MANY_REQUESTS') refuse(ETOOMANYREQUESTS);
        else answer();
      });
    });
  }

  #enqueue(header: Header, ledgerId: number, answer: () => Promise<Result>): void {
    this.#session.reads.enqueue(ledgerId, async () => this.#respond(header, await answer()));
  }

  #respond(header: Header, result: Result): void {
    this.#session.send(encodeResponse({ header: { version: 3, operation: header.operation, txnId: header.txnId }, ...result }));
  }
}

function readResult(readResponse: NonNullable<Result['readResponse']>): Result {
  return { status: readResponse.status, readResponse };
}

/** The last add confirmed, with the entry that follows `after` if it is confirmed and stored here. */
async function entryAfter({ service }: Session, ledgerId: LedgerId, after: EntryId): Promise<Result> {
  const reply = await service.readLac(ledgerId);
  const maxLAC = lacOfReply(reply);
  const next = (after + 1) as EntryId;
  const { code, entries } = maxLAC > after ? await service.read({ ledgerId, entryIds: [next], bytesMax: 0 }) : { code: reply.code, entries: [] };
  if (code !== 'OK' && !isNegative(code)) return readResult({ status: statusOfCode(code), ledgerId, entryId: -1 });
  return readResult({ status: EOK, ledgerId, entryId: entries.length === 0 ? -1 : next, body: entries[0], maxLAC });
}

async function readLac({ service }: Session, ledgerId: LedgerId): Promise<Result> {
  const { code, explicitLac: lacBody, lastEntry: lastEntryBody } = await service.readLac(ledgerId);
  // Apache's bookie answers ENOENTRY for an unknown ledger too.
  const withoutEntry = lacBody === undefined ? ENOENTRY : EOK;
  const status = isNegative(code) ? withoutEntry : statusOfCode(code);
  return { status, readLacResponse: { status, ledgerId, lacBody, lastEntryBody } };
}

async function writeLac({ service }: Session, ledgerId: LedgerId, { masterKey, body }: Body<'writeLacRequest'>): Promise<Result> {
  const isValid = masterKey.length === masterKeyBytes && body.length >= 16 && body.length <= explicitLacBytesMax;
  const status = isValid ? statusOfCode((await service.writeLac({ ledgerId, masterKey, explicitLac: body })).code) : EBADREQ;
  return { status, writeLacResponse: { status, ledgerId } };
}

async function force({ service, adds }: Session, ledgerId: LedgerId): Promise<Result> {
  await adds.settled();
  const status = statusOfCode((await service.force({ ledgerId, lastEntryId: -1 as EntryId })).code);
  return { status, forceLedgerResponse: { status, ledgerId } };
}

async function listEntries({ service }: Session, ledgerId: LedgerId): Promise<Result> {
  const { code, runs } = await service.listEntries(ledgerId);
  const status = statusOfCode(code);
  const availabilityOfEntriesOfLedger = code === 'OK' ? bookkeeper.encodeAvailability(runs) : undefined;
  return { status, getListOfEntriesOfLedgerResponse: { status, ledgerId, availabilityOfEntriesOfLedger } };
}

async function info({ service }: Session, requested: number): Promise<Result> {
  const { code, totalBytes, freeBytes } = await service.info();
  const status = statusOfCode(code);
  const totalDiskCapacity = (requested & infoFlag.TOTAL_DISK_CAPACITY) === 0 ? undefined : totalBytes;
  const freeDiskSpace = (requested & infoFlag.FREE_DISK_SPACE) === 0 ? undefined : freeBytes;
  return { status, getBookieInfoResponse: { status, totalDiskCapacity, freeDiskSpace } };
}
