import { smallMessageBytes } from '../../common/memory/message-memory.ts';
import { closeCodes } from '../shared/close-codes.ts';
import { Refused } from '../shared/error-mapping.ts';
import { jsonText } from '../shared/octet-texts.ts';
import { holds } from './holds.ts';
import { membersOf } from './renewal-frame.ts';
import type { ClientSession, SessionHandler, TooLargeMessage } from './session-socket.ts';

/** Enough for the positions and origins of about 50,000 partitions. */
const queryBytesMax = 4 * 1024 * 1024;

export interface ResumingParts {
  readonly session: ClientSession;
  /** Attaches with the parameters that the client has sent. */
  attach(query: string): Promise<SessionHandler>;
  refusalOf(error: unknown): Refused;
}

/** A consumer's or reader's socket whose positions are too long for a URL. It collects them from frames, and attaches afterwards. */
export class ResumingSocket implements SessionHandler {
  readonly #parts: ResumingParts;
  /** Undefined once it is complete. */
  #query: string | undefined = '';
  #attached: SessionHandler | undefined;

  constructor(parts: ResumingParts) {
    this.#parts = parts;
  }

  get isReady(): boolean {
    return this.#attached?.isReady ?? this.#query !== undefined;
  }

  message(data: Buffer): void {
    if (this.#attached !== undefined) {
      this.#attached.message(data);
      return;
    }
    const { session } = this.#parts;
    const part = partIn(data);
    if (part === undefined || this.#query === undefined) {
      this.#refuse(new Refused(400, 'expected a resume command'));
      return;
    }
    if (this.#query.length + part.query.length > queryBytesMax) {
      this.#refuse(new Refused(400, 'the resume commands are too large'));
      return;
    }
    session.memory.take(part.query.length);
    this.#query += part.query;
    if (!part.isLast) return;
    void this.#attach(this.#query);
  }

  binaryMessage(data: Buffer): void {
    if (this.#attached === undefined) this.#refuse(new Refused(400, 'expected a resume command'));
    else this.#attached.binaryMessage(data);
  }

  tooLargeMessage(message: TooLargeMessage): void {
    if (this.#attached === undefined) this.#refuse(new Refused(400, 'expected a resume command'));
    else this.#attached.tooLargeMessage(message);
  }

  writable(): void {
    this.#attached?.writable();
  }

  closed(): void {
    this.#attached?.closed();
  }

  async #attach(query: string): Promise<void> {
    const { session, attach, refusalOf } = this.#parts;
    this.#query = undefined;
    session.memory.release(query.length);
    session.hold(holds.commands);
    try {
      this.#attached = await attach(query);
    } catch (error) {
      return this.#refuse(refusalOf(error));
    }
    if (session.isEnded) return this.#attached.closed();
    session.release(holds.commands);
    // The socket may have drained while nothing was attached.
    this.#attached.writable();
  }

  /** A close frame has no room for the whole reason, and its codes have other meanings. */
  #refuse({ status, message }: Refused): void {
    const { session } = this.#parts;
    session.send(`{"refused":{"status":${status},"reason":${jsonText(message)}}}`);
    session.close(closeCodes.commandFailed, message);
  }
}

function partIn(frame: Buffer): { query: string; isLast: boolean } | undefined {
  const { type, query, isLast } = frame.length > smallMessageBytes ? {} : membersOf(frame);
  return type === 'resume' && typeof query === 'string' ? { query, isLast: isLast === true } : undefined;
}
