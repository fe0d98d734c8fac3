import type { Clock } from '@daybook/runtime';

/** So many messages and bytes in each period; infinite ones are not limited. */
export interface RateLimit {
  readonly messages: number;
  readonly bytes: number;
  readonly periodMs: number;
  /** On top of it, as much as is published. */
  readonly isRelative: boolean;
}

export const unlimited: RateLimit = { messages: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY, periodMs: 1000, isRelative: false };

export type RateLevel = 'Subscription' | 'Topic' | 'ResourceGroup' | 'Tenant' | 'Broker';

/** For people. */
export const levelTexts: Readonly<Record<RateLevel, string>> = {
  Subscription: 'subscription',
  Topic: 'topic',
  ResourceGroup: 'resource group',
  Tenant: 'tenant',
  Broker: 'broker',
};

/** Per second, of what comes on top. */
type Extra = () => { readonly countPerSecond: number; readonly bytesPerSecond: number };

/**
 * Lets so much pass, smoothly: what was used comes back little by little, and after a pause up to one period's worth goes at once. Nothing is refused: whoever was let
 * in takes what it takes, and the next one waits for what went beyond.
 */
export class MessageRate {
  readonly level: RateLevel;
  /** Messages so far. */
  takenCount = 0;
  #limit: RateLimit;
  readonly #clock: Clock;
  readonly #extra: Extra | undefined;
  #messages: number;
  #bytes: number;
  #atMs: number;

  constructor(clock: Clock, level: RateLevel, limit: RateLimit, extra?: Extra) {
    this.level = level;
    this.#limit = limit;
    this.#clock = clock;
    this.#extra = limit.isRelative ? extra : undefined;
    this.#messages = Math.max(1, limit.messages);
    this.#bytes = limit.bytes;
    this.#atMs = clock.monoMs();
  }

  get limit(): RateLimit {
    return this.#limit;
  }

  /** Holds from now on. */
  set limit(limit: RateLimit) {
    this.#refill();
    this.#limit = limit;
    this.#messages = Math.min(this.#messages, Math.max(1, limit.messages));
    this.#bytes = Math.min(this.#bytes, limit.bytes);
  }

  /** What there is too little of. */
  get lacks(): 'Msg' | 'Bytes' {
    return this.#messages < 1 ? 'Msg' : 'Bytes';
  }

  /** How many messages of this size may pass now. */
  roomCount(messageBytes: number): number {
    this.#refill();
    if (this.#messages < 1 || this.#bytes <= 0) return 0;
    return Math.max(1, Math.floor(Math.min(this.#messages, this.#bytes / Math.max(1, messageBytes))));
  }

  /** How long nothing may pass; 0: something may now. */
  get waitMs(): number {
    if (this.roomCount(1) > 0) return 0;
    const { messages, bytes } = this.#perMs();
    const forMessages = this.#messages < 1 ? (1 - this.#messages) / messages : 0;
    const forBytes = this.#bytes <= 0 ? (1 - this.#bytes) / bytes : 0;
    return Math.max(1, Math.ceil(Math.max(forMessages, forBytes)));
  }

  take(messagesCount: number, bytes: number): void {
    this.takenCount += messagesCount;
    this.#messages -= messagesCount;
    this.#bytes -= bytes;
  }

  #perMs(): { messages: number; bytes: number } {
    const { messages, bytes, periodMs } = this.#limit;
    const { countPerSecond = 0, bytesPerSecond = 0 } = this.#extra?.() ?? {};
    return { messages: messages / periodMs + countPerSecond / 1000, bytes: bytes / periodMs + bytesPerSecond / 1000 };
  }

  #refill(): void {
    const nowMs = this.#clock.monoMs();
    const passedMs = nowMs - this.#atMs;
    if (passedMs <= 0) return;
    this.#atMs = nowMs;
    const { messages, bytes } = this.#perMs();
    const { periodMs } = this.#limit;
    this.#messages = Math.min(this.#messages + messages * passedMs, Math.max(1, messages * periodMs));
    this.#bytes = Math.min(this.#bytes + bytes * passedMs, bytes * periodMs);
  }
}

/** Names the tenant quota behind a rate that is used up; empty for other levels. */
export function quotaOfRate(direction: 'publish' | 'dispatch', { level, lacks }: { level: RateLevel; lacks?: 'Msg' | 'Bytes' }): { quota?: string } {
  return level === 'Tenant' ? { quota: `${direction}RateIn${lacks === 'Msg' ? 'Msgs' : 'Bytes'}` } : {};
}

/** Nothing is limited. */
export const noRates: readonly MessageRate[] = [];

/** Of several that hold at once, the one that makes wait longest; undefined: something may pass. */
export function tightest(rates: readonly MessageRate[]): MessageRate | undefined {
  let found: MessageRate | undefined;
  let longestMs = 0;
  for (const rate of rates) {
    const { waitMs } = rate;
    if (waitMs <= longestMs) continue;
    found = rate;
    longestMs = waitMs;
  }
  return found;
}
