import type { BookieConnection } from '@daybook/ledger';
import type { BookieId, BookieService } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';

const timeoutMs = 5_000;
const timedOut = { code: 'TIMEOUT', entries: [], runs: [], totalBytes: 0, freeBytes: 0 } as const;

/** One simulated broker's network. Requests over a cut link vanish and time out. */
export class Links {
  readonly unreachableBookies = new Set<BookieId>();
  reachesBrokers = true;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  toBookie(connection: BookieConnection): BookieConnection {
    const { service: target } = connection;
    const isCut = (): boolean => this.unreachableBookies.has(target.bookieId);
    const unlessCut = <Reply>(request: () => Promise<Reply>): Promise<Reply> =>
      isCut() ? this.#clock.sleep(timeoutMs).then(() => timedOut as Reply) : request();
    const service: BookieService = {
      bookieId: target.bookieId,
      append: (batch, done) => (isCut() ? void this.#clock.after(timeoutMs, () => done('TIMEOUT')) : target.append(batch, done)),
      read: (request) => unlessCut(() => target.read(request)),
      fence: (request) => unlessCut(() => target.fence(request)),
      readLac: (ledgerId) => unlessCut(() => target.readLac(ledgerId)),
      awaitLac: (request, stop) => unlessCut(() => target.awaitLac(request, stop)),
      writeLac: (request) => unlessCut(() => target.writeLac(request)),
      force: (request) => unlessCut(() => target.force(request)),
      listEntries: (ledgerId) => unlessCut(() => target.listEntries(ledgerId)),
      info: () => unlessCut(() => target.info()),
    };
    return { ...connection, service };
  }
}
