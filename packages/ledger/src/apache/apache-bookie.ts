import type { RegisteredBookie } from '@daybook/metadata';
import {
  type AppendBatch,
  type AwaitLacReply,
  type AwaitLacRequest,
  type BookieCode,
  type BookieId,
  type BookieInfoReply,
  type BookieService,
  bookkeeper,
  type CodeReply,
  explicitLacOf,
  type FenceRequest,
  type ForceRequest,
  isNegative,
  type LacReply,
  type LedgerId,
  type ListEntriesReply,
  protoErrors,
  type ReadReply,
  type ReadRequest,
  type WriteLacRequest,
} from '@daybook/proto';
import { type Clock, type Logger, silentLogger } from '@daybook/runtime';
import { rareWarnings } from '@daybook/runtime/real';
import type { BookieConnection } from '../bookies/bookie-pool.ts';
import { Appends } from './appends.ts';
import { type Call, Channel, type ChannelOptions, type Reply } from './channel.ts';

export { apacheFrameBytesDefault } from './channel.ts';

export interface ApacheBookieOptions {
  clock: Clock;
  /** Asked after each connect, usually `isCurrentApacheBookie`. Nothing is sent unless it resolves to true. */
  isCurrent: ChannelOptions['isCurrent'];
  /** Used if the bookie offers TLS. */
  certificates?: ChannelOptions['certificates'];
  /** Default 5,000. */
  timeoutMs?: number;
  logger?: Logger | undefined;
  /** Defaults to a rate-limited warning. */
  onRefused?: ChannelOptions['onRefused'] | undefined;
}

/** Connects to a bookie of Apache BookKeeper. docs/internals/safety-rules.md explains the extra requests. */
export function connectApacheBookie(bookie: RegisteredBookie, options: ApacheBookieOptions): BookieConnection {
  const { clock, isCurrent, certificates, timeoutMs = 5_000, logger = silentLogger } = options;
  const warn = rareWarnings({ clock, logger });
  const onRefused: ChannelOptions['onRefused'] = options.onRefused ?? ((reason) => warn(bookie.address, reason.message));
  if (certificates !== undefined && !bookie.isEncrypted)
    logger.warn({ bookieId: bookie.bookieId }, 'this bookie does not offer TLS: connections to it are not encrypted');
  const service = new ApacheBookie({ clock, bookie, isCurrent, certificates, timeoutMs, onRefused });
  return { service, close: () => service.close() };
}

const lastEntryId = -1;
/** Pipelined entry reads, per `read` and per bookie. */
const readWindowMax = 256;
const inFlightReadsMax = 2_000;
const pollsMax = 1_000;
/** A long poll cannot be cancelled, so a long wait is a series of short polls. */
const pollMsMax = 5_000;

class ApacheBookie implements BookieService {
  readonly bookieId: BookieId;
  readonly #o: ChannelOptions;
  /** Separate, so that large reads do not delay acknowledgements. */
  readonly #writes: Channel;
  readonly #reads: Channel;
  readonly #appends: Appends;
  #readsCount = 0;
  #pollsCount = 0;
  #canList: boolean | undefined;

  constructor(options: ChannelOptions) {
    this.bookieId = options.bookie.bookieId;
    this.#o = options;
    this.#writes = new Channel(options);
    this.#reads = new Channel(options);
    this.#appends = new Appends(options.clock, this.#writes);
  }

  append(batch: AppendBatch, done: (code: BookieCode) => void): void {
    this.#appends.append(batch, done);
  }

  /** Entry sizes are unknown in advance, so the window grows with the entries seen. */
  async read({ ledgerId, entryIds, bytesMax, fenceWithKey }: ReadRequest): Promise<ReadReply> {
    const entries: Buffer[] = [];
    let bytes = 0;
    for (let window = 1; window > 0 && entries.length < entryIds.length;) {
      const ids = entryIds.slice(entries.length, entries.length + window);
      for (const { code, entry } of await Promise.all(ids.map((id) => this.#readEntry(ledgerId, id, fenceWithKey)))) {
        if (entry === undefined) return { code: entries.length > 0 ? 'OK' : code, entries };
        bytes += entry.length;
        if (entries.length > 0 && bytes > bytesMax) return { code: 'OK', entries };
        entries.push(entry);
      }
      const fitting = Math.floor(((bytesMax - bytes) * entries.length) / bytes);
      window = Math.min(fitting, window * 8, readWindowMax, Math.max(1, inFlightReadsMax - this.#readsCount));
    }
    return { code: entries.length > 0 ? 'OK' : 'BAD_REQUEST', entries };
  }

  fence({ ledgerId, masterKey }: FenceRequest): Promise<LacReply> {
    return this.#readLast(ledgerId, masterKey);
  }

  async readLac(ledgerId: LedgerId): Promise<LacReply> {
    const { code, response } = await this.#reads.call({ operation: 'READ_LAC', body: { readLacRequest: { ledgerId } } });
    if (response === undefined) return { code };
    const { lacBody, lastEntryBody } = response.readLacResponse ?? {};
    // READ_LAC reports disk errors as ENOENTRY. A plain read tells them apart (rule "cannot read is not absent").
    const last = code === 'OK' && lastEntryBody ? { code, lastEntry: Buffer.from(lastEntryBody) } : await this.#readLast(ledgerId);
    return { ...last, ...(lacBody && { explicitLac: Buffer.from(lacBody) }) };
  }

  async awaitLac(request: AwaitLacRequest, stop?: AbortSignal): Promise<AwaitLacReply> {
    if (stop?.aborted) return { code: 'UNAVAILABLE' };
    if (this.#pollsCount >= pollsMax) return { code: 'TOO_MANY_REQUESTS' };
    this.#pollsCount++;
    return await new Promise((resolve, reject) => {
      const abandon = () => resolve({ code: 'UNAVAILABLE' });
      stop?.addEventListener('abort', abandon, { once: true });
      void this.#poll(request, stop)
        .then(resolve, reject)
        .finally(() => {
          this.#pollsCount--;
          stop?.removeEventListener('abort', abandon);
        });
    });
  }

  async writeLac({ ledgerId, masterKey, explicitLac }: WriteLacRequest): Promise<CodeReply> {
    const writeLacRequest = { ledgerId, lac: explicitLacOf(explicitLac).lastAddConfirmed, masterKey, body: explicitLac };
    return { code: (await this.#writes.call({ operation: 'WRITE_LAC', body: { writeLacRequest } })).code };
  }

  async force({ ledgerId }: ForceRequest): Promise<CodeReply> {
    return { code: (await this.#writes.call(forceCall(ledgerId))).code };
  }

  async listEntries(ledgerId: LedgerId): Promise<ListEntriesReply> {
    if (this.#canList === false) return { code: 'BAD_REQUEST', runs: [] };
    const body = { getListOfEntriesOfLedgerRequest: { ledgerId } };
    const { code, response } = await this.#callDurably(ledgerId, { operation: 'GET_LIST_OF_ENTRIES_OF_LEDGER', body, waitMs: this.#o.timeoutMs / 2 });
    if (code === 'TIMEOUT' && (await this.info()).code === 'OK') {
      // With DbLedgerStorage, a healthy bookie never responds to this request.
      this.#canList ??= false;
      return { code: 'BAD_REQUEST', runs: [] };
    }
    if (code !== 'OK') return { code, runs: [] };
    this.#canList = true;
    try {
      return {
        code,
        runs: bookkeeper.decodeAvailability(response?.getListOfEntriesOfLedgerResponse?.availabilityOfEntriesOfLedger ?? Buffer.alloc(0)),
      };
    } catch (error) {
      if (!protoErrors.FRAME_MALFORMED.is(error)) throw error;
      return { code: 'IO_ERROR', runs: [] };
    }
  }

  async info(): Promise<BookieInfoReply> {
    const requested = bookkeeper.infoFlag.TOTAL_DISK_CAPACITY | bookkeeper.infoFlag.FREE_DISK_SPACE;
    const { code, response } = await this.#reads.call({ operation: 'GET_BOOKIE_INFO', body: { getBookieInfoRequest: { requested } } });
    const { totalDiskCapacity = 0, freeDiskSpace = 0 } = response?.getBookieInfoResponse ?? {};
    return { code, totalBytes: totalDiskCapacity, freeBytes: freeDiskSpace };
  }

  close(): void {
    this.#writes.close();
    this.#reads.close();
  }

  async #poll({ ledgerId, after, timeoutMs, withEntry }: AwaitLacRequest, stop: AbortSignal | undefined): Promise<AwaitLacReply> {
    const { clock } = this.#o;
    for (const deadlineMs = clock.monoMs() + timeoutMs; ;) {
      const startMs = clock.monoMs();
      const timeOut = Math.max(0, Math.ceil(Math.min(pollMsMax, deadlineMs - startMs)));
      const readRequest = { ledgerId, entryId: lastEntryId, previousLAC: after, timeOut, flag: bookkeeper.readFlag.ENTRY_PIGGYBACK };
      const { code, response } = await this.#reads.call({ operation: 'READ_ENTRY', body: { readRequest }, waitMs: timeOut + this.#o.timeoutMs });
      if (stop?.aborted || (code !== 'OK' && !isNegative(code))) return { code };
      const { maxLAC = -1, body } = response?.readResponse ?? {};
      // maxLAC has no digest, and readers trust only what has one.
      if (maxLAC > after || clock.monoMs() >= deadlineMs)
        return { ...(await this.readLac(ledgerId)), ...(withEntry && body && { entry: Buffer.from(body) }) };
      // The bookie does not wait for a ledger that is empty or fenced.
      await clock.sleep(Math.max(0, startMs + 100 - clock.monoMs()), stop);
    }
  }

  async #readLast(ledgerId: LedgerId, fenceWithKey?: Uint8Array): Promise<LacReply> {
    const { code, entry } = await this.#readEntry(ledgerId, lastEntryId, fenceWithKey);
    return { code, ...(entry && { lastEntry: entry }) };
  }

  async #readEntry(ledgerId: LedgerId, entryId: number, masterKey: Uint8Array | undefined): Promise<{ code: BookieCode; entry?: Buffer }> {
    const readRequest = { ledgerId, entryId, ...(masterKey && { masterKey, flag: bookkeeper.readFlag.FENCE_LEDGER }) };
    const call: Call = { operation: 'READ_ENTRY', body: { readRequest }, isHighPriority: masterKey !== undefined };
    this.#readsCount++;
    // A fencing read waits for the fence's sync only if it finds the entry (rule "fences are durable").
    const { code, response } = await (masterKey === undefined ? this.#reads.call(call) : this.#callDurably(ledgerId, call, isNegative));
    this.#readsCount--;
    if (code !== 'OK') return { code };
    const body = response?.readResponse?.body;
    return body === undefined || body.length === 0 ? { code: 'IO_ERROR' } : { code, entry: Buffer.from(body) };
  }

  /** Syncs the journal after a response. The force is queued synchronously, so that it cannot reach a restarted bookie. */
  #callDurably(ledgerId: LedgerId, call: Call, needsSync = (code: BookieCode): boolean => code === 'OK'): Promise<Reply> {
    return new Promise((resolve) => {
      this.#reads.send(call, (reply) => {
        if (!needsSync(reply.code)) resolve(reply);
        else this.#reads.send(forceCall(ledgerId), ({ code }) => resolve(code === 'OK' ? reply : { code: isNegative(code) ? 'IO_ERROR' : code }));
      });
    });
  }
}

function forceCall(ledgerId: LedgerId): Call {
  return { operation: 'FORCE_LEDGER', body: { forceLedgerRequest: { ledgerId } }, isHighPriority: true };
}
