/* Why a topic keeps each message, by the table "What a topic keeps by default" in docs/retention.md. */

const hourMs = 3_600_000;
const weekMs = 168 * hourMs;
/** Both the TTL and the explicit retention. */
export const limitMs: number = hourMs;
/** A ledger is this long at most, and a release may be recorded a few hours late. */
const ledgerMs = 12 * hourMs;

export interface Kept {
  readonly name: string;
  readonly key: string;
  readonly storedMs: number;
  /** When it was consumed or passed over. Until then it waits, or is owed. */
  releasedMs: number | undefined;
  /** The manual does not say who gets it. */
  isUncertain: boolean;
  /** A subscription has acknowledged or skipped it. */
  isCleared?: boolean;
}

/** Users have the names of the keys, and a filter on that key. */
export function isUser(subscription: string): boolean {
  return !subscription.endsWith('ing');
}

export class Archive {
  readonly messages: Kept[] = [];
  readonly backlogs: Map<string, Kept[]> = new Map();
  hasTtl: boolean = false;
  hasRetention: boolean = false;
  isTerminated: boolean = false;

  get #waiting(): Kept[] {
    return this.messages.filter((message) => message.releasedMs === undefined && !this.#isOwed(message));
  }

  stored(name: string, key: string, nowMs: number): void {
    const message = { name, key, storedMs: nowMs, releasedMs: undefined, isUncertain: false };
    this.messages.push(message);
    for (const [subscription, backlog] of this.backlogs) if (!isUser(subscription) || subscription === key) backlog.push(message);
  }

  subscribed(subscription: string, isAtEnd: boolean, nowMs: number): void {
    const due = this.#waiting.filter(({ key }) => !isUser(subscription) || subscription === key);
    const isAmongUsers = this.backlogs.size > 0 && !isUser(subscription);
    for (const message of due) {
      if (isAtEnd) message.releasedMs = nowMs;
      else if (isAmongUsers || this.hasRetention) message.isUncertain = true;
    }
    this.backlogs.set(subscription, isAtEnd ? [] : due);
  }

  /** The subscription has acknowledged or skipped its backlog. */
  cleared(subscription: string, nowMs: number): void {
    for (const message of this.backlogs.get(subscription)?.splice(0) ?? []) {
      message.isCleared = true;
      if (!this.#isOwed(message)) message.releasedMs = nowMs;
    }
  }

  /** A quota has evicted every backlog, which includes the waiting messages unless there is a retention. */
  evicted(nowMs: number): void {
    if (!this.hasRetention) for (const message of this.#waiting) message.releasedMs = nowMs;
    for (const subscription of this.backlogs.keys()) this.cleared(subscription, nowMs);
  }

  /** Whether a backlog quota counts a message of this key. */
  hasBacklog(key: string, nowMs: number): boolean {
    const counts = (message: Kept): boolean => (this.hasRetention ? this.#isOwed(message) : message.releasedMs === undefined);
    return this.messages.some((message) => message.key === key && counts(message) && this.isCertain(message, nowMs));
  }

  unsubscribed(subscription: string, nowMs: number): void {
    const others = [...this.backlogs.keys()].filter((other) => other !== subscription);
    const isLastService = !isUser(subscription) && others.length > 0 && others.every(isUser);
    if (isLastService) for (const message of this.backlogs.get(subscription) ?? []) message.isUncertain ||= !this.#isOwed(message, subscription);
    else if (others.length > 0) this.cleared(subscription, nowMs);
    else for (const message of this.backlogs.get(subscription) ?? []) message.isUncertain ||= message.isCleared === true;
    this.backlogs.delete(subscription);
  }

  /** Whether a subscription that is owed the message has to get it. */
  isCertain(message: Kept, nowMs: number): boolean {
    return !message.isUncertain && !this.hasExpired(message, nowMs);
  }

  hasExpired({ storedMs }: Kept, nowMs: number): boolean {
    return this.hasTtl && nowMs - storedMs > limitMs;
  }

  mustStay(message: Kept, nowMs: number, spaceShortUntilMs: number): boolean {
    const { storedMs, releasedMs } = message;
    const isHeld = releasedMs === undefined && this.isCertain(message, nowMs);
    if (this.hasRetention) return (isHeld && this.#isOwed(message)) || (nowMs - storedMs < limitMs && spaceShortUntilMs < storedMs);
    const sinceMs = this.isCertain(message, nowMs) ? (releasedMs ?? storedMs) : storedMs;
    return isHeld || (nowMs - sinceMs < weekMs && spaceShortUntilMs < storedMs);
  }

  /** Ledgers go whole and in order. */
  mustGo(message: Kept, nowMs: number): boolean {
    const isOver = (one: Kept): boolean =>
      this.hasRetention ? !this.#isOwed(one) && nowMs - one.storedMs > ledgerMs : nowMs - (one.releasedMs ?? nowMs) > weekMs + ledgerMs;
    return this.messages.every((one) => one.storedMs > message.storedMs + ledgerMs || isOver(one));
  }

  #isOwed(message: Kept, except?: string): boolean {
    return [...this.backlogs].some(([subscription, backlog]) => subscription !== except && backlog.includes(message));
  }
}
