import { createHash } from 'node:crypto';
import { recentValues } from '@daybook/runtime/internal';
import type { TokenKey } from './token-keys.ts';

/** So many take about 10 MB. */
const tokensMax = 65_536;

interface Verdict {
  readonly key: TokenKey;
  readonly verifiedAtMs: number;
  readonly expiresAtMs: number;
}

/** Remembers the tokens that `jose` has accepted, because a client that reconnects shows the same token again. */
export class VerifiedTokens {
  readonly #verdicts = recentValues<Verdict>(tokensMax);

  add(token: string, verdict: Verdict): void {
    this.#verdicts.set(digestOf(token), verdict);
  }

  /** The key that has verified the token. Undefined if it has to be verified again: it is unknown or expired, or its key is gone. */
  keyOf(token: string, keys: readonly TokenKey[], nowMs: number): TokenKey | undefined {
    const verdict = this.#verdicts.get(digestOf(token));
    if (verdict === undefined || !keys.includes(verdict.key)) return undefined;
    // A clock that was set back may be before the token's `nbf`.
    return verdict.verifiedAtMs <= nowMs && nowMs < verdict.expiresAtMs ? verdict.key : undefined;
  }
}

function digestOf(token: string): string {
  return createHash('sha256').update(token).digest('base64');
}
