import type { Connection } from './connection.js';
import { ClientError } from './errors.js';
import { within } from './time-limit.js';

interface Response {
  readonly result?: string;
  readonly context?: string;
  readonly txnId: string;
  readonly status?: number;
  readonly errorMsg?: string;
}

/** Transaction commands on one connection that wait for their responses. */
export class Commands {
  readonly #connection: Connection;
  readonly #waiting = new Map<string, { resolve(txnId: string): void; reject(error: Error): void }>();
  #count = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Resolves to the transaction's id. After `UNREACHABLE` or `TIMEOUT`, the command may or may not have taken effect. */
  async send(command: { readonly type: string } & Record<string, unknown>, timeoutMs: number): Promise<string> {
    while (this.#connection.socket === undefined) await this.#connection.ready({ timeoutMs });
    const context = String(this.#count++);
    const responded = new Promise<string>((resolve, reject) => this.#waiting.set(context, { resolve, reject }));
    this.#connection.socket.send(JSON.stringify({ ...command, context }));
    return await within(responded, { timeoutMs }, () => `no response to a transaction's ${command.type} within ${Math.round(timeoutMs)} ms`).finally(
      () => this.#waiting.delete(context),
    );
  }

  /** False if the frame is not a response. */
  received(text: string): boolean {
    if (!text.startsWith('{"result"')) return false;
    const { result, context = '', txnId, status = 0, errorMsg = '' } = JSON.parse(text) as Response;
    const waiter = this.#waiting.get(context);
    if (result === 'ok') waiter?.resolve(txnId);
    else waiter?.reject(new ClientError(status >= 500 ? 'UNREACHABLE' : 'REFUSED', errorMsg, status));
    return true;
  }

  lost(cause: ClientError): void {
    for (const { reject } of this.#waiting.values()) reject(new ClientError('UNREACHABLE', cause.message, undefined, { cause }));
  }
}
