import { ClientError } from '../base/errors.js';
import { within } from '../base/time-limit.js';
import type { Connection } from './connection.js';

export interface CommandResponse {
  readonly result?: string;
  readonly context?: string;
  readonly txnId: string;
  /** The cluster in which a transaction was begun. */
  readonly cluster?: string;
  /** From an inbox. */
  readonly unread?: number;
  readonly status?: number;
  readonly errorMsg?: string;
}

/** Commands on one connection that wait for their responses. */
export class Commands {
  readonly #connection: Connection;
  readonly #waiting = new Map<string, { resolve(response: CommandResponse): void; reject(error: Error): void }>();
  #count = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** After `UNREACHABLE` or `TIMEOUT`, the command may or may not have taken effect. */
  async send(command: { readonly type: string } & Record<string, unknown>, timeoutMs: number): Promise<CommandResponse> {
    while (this.#connection.socket === undefined) await this.#connection.ready({ timeoutMs });
    const context = String(this.#count++);
    const responded = new Promise<CommandResponse>((resolve, reject) => this.#waiting.set(context, { resolve, reject }));
    this.#connection.socket.send(JSON.stringify({ ...command, context }));
    return await within(responded, { timeoutMs }, () => `no response to ${command.type} within ${Math.round(timeoutMs)} ms`).finally(() =>
      this.#waiting.delete(context),
    );
  }

  /** False if the frame is not a response. */
  received(text: string): boolean {
    if (!text.startsWith('{"result"')) return false;
    const response = JSON.parse(text) as CommandResponse;
    const { result, context = '', status = 0, errorMsg = '' } = response;
    const waiter = this.#waiting.get(context);
    if (result === 'ok') waiter?.resolve(response);
    else waiter?.reject(new ClientError(status >= 500 ? 'UNREACHABLE' : 'REFUSED', errorMsg, status));
    return true;
  }

  lost(cause: ClientError): void {
    for (const { reject } of this.#waiting.values()) reject(new ClientError('UNREACHABLE', cause.message, undefined, { cause }));
  }
}
