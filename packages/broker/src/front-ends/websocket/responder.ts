import type { Logger } from '@daybook/runtime';
import type { AuditLog } from '../../cluster/audit/audit-log.ts';
import { Refused, statusOf } from '../shared/error-mapping.ts';
import { octets } from '../shared/octet-texts.ts';
import { holds } from './holds.ts';
import type { SessionParts } from './session-parts.ts';
import type { ClientSession } from './session-socket.ts';

const runningMax = 1000;

/** Runs a socket's commands for transactions and retries, each of which gets one response, in any order. */
export class Responder {
  readonly #session: ClientSession;
  readonly #logger: Pick<Logger, 'error'>;
  readonly #audit: AuditLog;
  #runningCount = 0;

  constructor({ session, logger, broker }: Pick<SessionParts, 'session' | 'logger' | 'broker'>) {
    this.#audit = broker.gate.audit;
    this.#session = session;
    this.#logger = logger;
  }

  async run(context: unknown, work: () => Promise<object>): Promise<void> {
    if (++this.#runningCount === runningMax) this.#session.hold(holds.commands);
    const response = await work().then(
      (result) => ({ result: 'ok', ...result }),
      (error: unknown) => this.#failure(error),
    );
    this.#session.send(octets(JSON.stringify({ ...response, context })));
    this.#runningCount--;
    this.#session.release(holds.commands);
  }

  #failure(error: unknown): object {
    this.#audit.refused({ caller: this.#session.caller, action: 'transaction' }, error);
    const status = statusOf(error);
    if (status === undefined) this.#logger.error({ error }, 'a transaction command failed unexpectedly');
    const { code, message } = status === undefined ? new Refused(500, "Unexpected error: see the broker's log") : (error as Refused);
    return { result: 'error', status: status ?? 500, code, errorMsg: message };
  }
}
