import type { BookieConnection } from '@daybook/ledger';
import type { BookieCode, BookieId, BookieService } from '@daybook/proto';
import { decodeSentBatch } from '@daybook/proto/internal';
import type { SimClock } from '@daybook/runtime/sim';
import type { BookieMachine } from './bookie-machine.ts';

const delayMs = 0.5;
const unavailable = { code: 'UNAVAILABLE', entries: [], runs: [], totalBytes: 0, freeBytes: 0 } as const;

/** A broker's connection to a real bookie. It keeps the order of requests, and fails those that the bookie's end leaves unanswered. */
export function linkTo(machine: BookieMachine, from: SimClock): BookieConnection {
  let isClosed = false;
  const send = <Reply>(
    request: (service: BookieService, reply: (reply: Reply) => void) => void,
    failure: Reply,
    done: (reply: Reply) => void,
  ): void => {
    if (from.state === 'stopped') return;
    const arrive = (): void => {
      const { run } = machine;
      if (run === undefined) return void from.after(delayMs, () => done(failure));
      const fail = (): void => reply(failure);
      const reply = (given: Reply): void => void (run.endListeners.delete(fail) && from.after(delayMs, () => done(given)));
      run.endListeners.add(fail);
      request(run.bookie.service, reply);
    };
    if (isClosed) from.endOfTurn(() => done(failure));
    else from.queue.schedule(delayMs, arrive, machine.name);
  };
  const ask = <Reply>(request: (service: BookieService) => Promise<Reply>): Promise<Reply> =>
    new Promise((resolve) => send((service, reply) => void request(service).then(reply), unavailable as Reply, resolve));
  const service: BookieService = {
    bookieId: machine.name as BookieId,
    copiesBatches: true,
    append(batch, done) {
      const copy = decodeSentBatch(Buffer.from(batch.bytes), batch.hasCrc32cDigests === true);
      machine.work.bytesWritten += copy.bytes.length;
      send<BookieCode>((bookie, reply) => bookie.append(copy, reply), 'UNAVAILABLE', done);
    },
    async read(request) {
      const reply = await ask((bookie) => bookie.read(request));
      machine.work.entriesRead += reply.entries.length;
      return reply;
    },
    fence: (request) => ask((bookie) => bookie.fence(request)),
    readLac: (ledgerId) => ask((bookie) => bookie.readLac(ledgerId)),
    awaitLac: (request, stop) => ask((bookie) => bookie.awaitLac(request, stop)),
    writeLac: (request) => ask((bookie) => bookie.writeLac(request)),
    force: (request) => ask((bookie) => bookie.force(request)),
    listEntries: (ledgerId) => ask((bookie) => bookie.listEntries(ledgerId)),
    info: () => ask((bookie) => bookie.info()),
  };
  const close = (): void => {
    isClosed = true;
  };
  return { service, close };
}
