import { timerMsMax } from '../base/time-limit.js';
import type { Socket } from './socket.js';

/** A new token comes when this share of the old one's time is over. */
const renewedAtShare = 0.8;
/** Who has no better token so shortly before the end gets no other chance. */
const delayMsMin = 500;
const answerStart = '{"authenticated":';

export function isRenewalAnswer(data: string | Uint8Array): boolean {
  return typeof data === 'string' && data.startsWith(answerStart);
}

/**
 * Shows new tokens on an open socket, each before the one before it expires. Where that fails, the broker closes the socket when the time has come, and the next one is opened with
 * whatever token there is then.
 */
export class TokenRenewal {
  readonly #socket: Pick<Socket, 'send'>;
  readonly #next: () => Promise<string | undefined>;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isOver = false;

  constructor(socket: Pick<Socket, 'send'>, token: string, next: () => Promise<string | undefined>) {
    this.#socket = socket;
    this.#next = next;
    this.#plan(token);
  }

  stop(): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
  }

  #plan(token: string): void {
    const expiresAtMs = expiryOf(token);
    if (expiresAtMs === undefined || this.#isOver) return;
    const delayMs = Math.min(timerMsMax, (expiresAtMs - Date.now()) * renewedAtShare);
    if (delayMs >= delayMsMin) this.#timer = setTimeout(() => void this.#renew(token), delayMs);
  }

  async #renew(before: string): Promise<void> {
    // Whoever gives out tokens may be away for a moment: the old one is good for a while, and there is time to ask again.
    const token = (await this.#next().catch(() => undefined)) ?? before;
    if (this.#isOver) return;
    if (token !== before) this.#socket.send(JSON.stringify({ type: 'authenticate', token }));
    this.#plan(token);
  }
}

/** Of a JSON Web Token; undefined when it says nothing of the kind. */
function expiryOf(token: string): number | undefined {
  try {
    const claims = JSON.parse(atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'))) as { exp?: unknown };
    return typeof claims.exp === 'number' ? claims.exp * 1000 : undefined;
  } catch {
    return undefined;
  }
}
