import { ClientError, isTransient, otherUser } from '../base/errors.ts';
import { pause, within } from '../base/time-limit.ts';
import type { Connection } from './connection.ts';

const retryMs = 100;

export type Command = { readonly type: string } & Record<string, unknown>;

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

  /** After `INTERRUPTED` or `TIMEOUT`, the command may or may not have taken effect. */
  async send(command: Command, timeoutMs: number, caller: number = this.#connection.caller()): Promise<CommandResponse> {
    while (this.#connection.socket === undefined) await this.#connection.ready({ timeoutMs });
    if (caller !== this.#connection.caller()) throw otherUser();
    const context = String(this.#count++);
    const responded = new Promise<CommandResponse>((resolve, reject) => this.#waiting.set(context, { resolve, reject }));
    this.#connection.socket.send(JSON.stringify({ ...command, context }));
    return await within(responded, { timeoutMs }, () => `no response to ${command.type} within ${Math.round(timeoutMs)} ms`).finally(() =>
      this.#waiting.delete(context),
    );
  }

  /** For a command that can be repeated: sends it again after each interruption, until the time is up. */
  async repeat(command: () => Command, timeoutMs: number): Promise<CommandResponse> {
    const caller = this.#connection.caller();
    for (const deadlineMs = performance.now() + timeoutMs; ; await pause(retryMs)) {
      try {
        return await this.send(command(), Math.max(1, deadlineMs - performance.now()), caller);
      } catch (cause) {
        const { code, message, status } = cause as ClientError;
        if (code === 'TIMEOUT' || !isTransient(cause)) throw cause;
        if (performance.now() + retryMs < deadlineMs) continue;
        throw code === 'INTERRUPTED' ? new ClientError('TIMEOUT', `${command().type} timed out: ${message}`, status, { cause }) : cause;
      }
    }
  }

  /** False if the frame is not a response. */
  received(text: string): boolean {
    if (!text.startsWith('{"result"')) return false;
    const response = JSON.parse(text) as CommandResponse;
    const { result, context = '', status = 0, errorMsg = '' } = response;
    const waiter = this.#waiting.get(context);
    if (result === 'ok') waiter?.resolve(response);
    else waiter?.reject(new ClientError(status >= 500 ? 'INTERRUPTED' : 'REFUSED', errorMsg, status));
    return true;
  }

  lost(cause: ClientError): void {
    for (const { reject } of this.#waiting.values()) reject(new ClientError('INTERRUPTED', cause.message, undefined, { cause }));
  }
}
