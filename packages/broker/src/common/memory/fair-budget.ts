import { type BudgetWaiter, type Clock, invariant } from '@daybook/runtime';

/** A client connection that holds memory until its client sends or reads more. */
export interface MemoryHolder {
  /** Grows with every byte that the client sends or reads. */
  movedBytes(): number;
  /** The broker, not the client, keeps the bytes from moving. */
  isPaused(): boolean;
  /** Progress depends on another client, so the holder may always be idle for the longest time. */
  readonly waitsForProducer?: boolean;
  /** Disconnects the client. Its account is already closed. */
  evict(): void;
}

/** One connection's or subscription's part of a {@link FairBudget}. */
export interface MemoryAccount {
  /** Setting it moves what the account holds to the other tenant. */
  tenant: string;
  /** How much the tenant may acquire now. Negative when it is overdrawn. */
  readonly available: number;
  /** For bytes that are in memory already: takes them even beyond the limit. */
  take(bytes: number): void;
  tryAcquire(bytes: number): boolean;
  /** Calls `granted` once the bytes are taken, which may be at once. */
  acquireThen(bytes: number, granted: () => void): BudgetWaiter;
  release(bytes: number): void;
  /** Releases everything and cancels what waits. Later calls have no effect. */
  close(): void;
}

/** A tenant may hold this many times what is still free: alone 3/4 of the budget, and two tenants 3/7 each. */
const freeFactor = 3;
/** A holder is idle until it has moved this much again. */
const progressBytes = 64 * 1024;
const checkMs = 250;
/** For how many checks a holder may be idle, depending on who needs its memory. */
const idleChecksMax = { ownTenant: 40, otherTenant: 4, overdraft: 1 };

interface Waiter {
  readonly account: Account;
  readonly bytes: number;
  readonly granted: () => void;
}

class Share {
  taken = 0;
  readonly waiters = new Set<Waiter>();
  /** The accounts that hold memory and can be evicted. */
  readonly holders = new Set<Account>();
}

/**
 * A memory limit that tenants share. No tenant can acquire all that is free, and the waiting tenant that holds least goes first.
 * While requests wait or the limit is exceeded, connections that hold memory without progress are evicted.
 */
export class FairBudget {
  readonly bytesMax: number;
  readonly #clock: Clock;
  readonly #shareMax: number;
  /** Only tenants that hold memory or wait for it. */
  readonly #shares = new Map<string, Share>();
  readonly #waiting = new Set<Share>();
  #taken = 0;
  /** Leaves out overdrafts beyond `#shareMax`, so that one tenant's overdraft does not stop the others. */
  #counted = 0;
  #isServing = false;
  #isCheckScheduled = false;

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock;
    this.bytesMax = bytesMax;
    this.#shareMax = Math.floor((bytesMax * freeFactor) / (freeFactor + 1));
  }

  get taken(): number {
    return this.#taken;
  }

  get available(): number {
    return this.bytesMax - this.#taken;
  }

  get isFull(): boolean {
    return this.available <= 0 || this.#waiting.size > 0;
  }

  /** The bytes of each tenant that holds any. */
  *usage(): Iterable<[tenant: string, bytes: number]> {
    for (const [tenant, { taken }] of this.#shares) yield [tenant, taken];
  }

  /** An account without a holder is never evicted, so it must release its memory without a client's help. */
  account(tenant: string, holder?: MemoryHolder): MemoryAccount {
    return new Account(this, tenant, holder);
  }

  /** @internal For accounts, like the methods below. */
  availableTo(tenant: string): number {
    const own = this.#shares.get(tenant);
    const room = this.#roomOf(own?.taken ?? 0);
    for (const share of this.#waiting) if (own !== undefined && (share === own || share.taken < own.taken)) return Math.min(0, room);
    return room;
  }

  /** A request for more than half of the budget needs only half, or it might never fit. */
  fits(bytes: number, room: number): boolean {
    return Math.min(bytes, this.bytesMax / 2) <= room;
  }

  charge(account: Account, bytes: number): void {
    const share = this.#shareOf(account.tenant);
    this.#counted += Math.min(share.taken + bytes, this.#shareMax) - Math.min(share.taken, this.#shareMax);
    this.#taken += bytes;
    share.taken += bytes;
    account.taken += bytes;
    if (account.taken === 0) {
      share.holders.delete(account);
      account.idleChecks = undefined;
    } else if (account.holder !== undefined) share.holders.add(account);
    this.#changed(account.tenant, share);
  }

  enqueue(waiter: Waiter): BudgetWaiter {
    const { tenant } = waiter.account;
    const share = this.#shareOf(tenant);
    share.waiters.add(waiter);
    this.#waiting.add(share);
    this.#changed(tenant, share);
    return { cancel: () => this.#dequeue(share, waiter) && this.#changed(tenant, share) };
  }

  #shareOf(tenant: string): Share {
    const share = this.#shares.get(tenant) ?? new Share();
    this.#shares.set(tenant, share);
    return share;
  }

  #roomOf(takenBytes: number): number {
    const free = this.bytesMax - this.#counted;
    return takenBytes === 0 ? free : Math.floor((freeFactor * free - takenBytes) / (freeFactor + 1));
  }

  #dequeue(share: Share, waiter: Waiter): boolean {
    const wasQueued = share.waiters.delete(waiter);
    if (share.waiters.size === 0) this.#waiting.delete(share);
    return wasQueued;
  }

  #changed(tenant: string, share: Share): void {
    if (share.taken === 0 && share.waiters.size === 0) this.#shares.delete(tenant);
    if (!this.isFull) return;
    this.#serve();
    if (this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    this.#clock.after(checkMs, () => this.#check());
  }

  /** The waiting tenant that holds least, and its oldest request. */
  #next(): [Share, Waiter] | undefined {
    const share = leastBy(this.#waiting, ({ taken }) => taken);
    return share && [share, share.waiters.values().next().value as Waiter];
  }

  #serve(): void {
    if (this.#isServing) return;
    this.#isServing = true;
    for (let next = this.#next(); next !== undefined && this.fits(next[1].bytes, this.#roomOf(next[0].taken)); next = this.#next()) {
      this.#dequeue(...next);
      next[1].granted();
    }
    this.#isServing = false;
  }

  #check(): void {
    if (this.isFull) this.#reclaim();
    this.#isCheckScheduled = this.isFull;
    if (this.#isCheckScheduled) this.#clock.after(checkMs, () => this.#check());
  }

  #reclaim(): void {
    for (const { holders } of this.#shares.values()) for (const account of holders) account.sample();
    for (const share of [...this.#shares.values()]) {
      for (const account of [...share.holders].sort((one, other) => (other.idleChecks ?? 0) - (one.idleChecks ?? 0)))
        if (this.#mustEvict(share, account)) account.evict();
    }
  }

  #mustEvict(share: Share, { idleChecks = 0, holder }: Account): boolean {
    if (idleChecks < (holder?.waitsForProducer ? idleChecksMax.ownTenant : idleChecksMax.overdraft)) return false;
    const isAboveAverage = share.taken * this.#shares.size >= this.#taken;
    if (this.#taken > 2 * this.bytesMax && isAboveAverage) return true;
    const next = idleChecks >= idleChecksMax.otherTenant ? this.#next() : undefined;
    if (next !== undefined && next[0] !== share && share.taken > 2 * next[0].taken && isAboveAverage) return true;
    return idleChecks >= idleChecksMax.ownTenant && holder?.isPaused() === false && (share.waiters.size > 0 || share.taken > this.bytesMax);
  }
}

class Account implements MemoryAccount {
  readonly holder: MemoryHolder | undefined;
  taken = 0;
  /** Undefined until the first check since the account began to hold memory. */
  idleChecks: number | undefined;
  readonly #budget: FairBudget;
  #tenant: string;
  #movedBytes = 0;
  #waiters: Set<BudgetWaiter> | undefined;
  #isClosed = false;

  constructor(budget: FairBudget, tenant: string, holder: MemoryHolder | undefined) {
    this.#budget = budget;
    this.#tenant = tenant;
    this.holder = holder;
  }

  get tenant(): string {
    return this.#tenant;
  }

  /** A request that waits stays in its tenant's queue, so the account stays with it. */
  set tenant(tenant: string) {
    if (tenant === this.#tenant || this.#waiters?.size) return;
    const { taken, idleChecks } = this;
    this.release(taken);
    this.#tenant = tenant;
    this.take(taken);
    this.idleChecks = idleChecks;
  }

  get available(): number {
    return this.#budget.availableTo(this.#tenant);
  }

  take(bytes: number): void {
    if (!this.#isClosed && bytes !== 0) this.#budget.charge(this, bytes);
  }

  tryAcquire(bytes: number): boolean {
    const fits = this.#budget.fits(bytes, this.available);
    if (fits) this.take(bytes);
    return fits;
  }

  acquireThen(bytes: number, granted: () => void): BudgetWaiter {
    this.#waiters ??= new Set();
    const waiters = this.#waiters;
    let queued: BudgetWaiter | undefined;
    const waiter = { cancel: () => waiters.delete(waiter) && queued?.cancel() };
    const grant = (): void => {
      waiters.delete(waiter);
      this.take(bytes);
      granted();
    };
    if (this.#isClosed) return waiter;
    if (this.tryAcquire(bytes)) granted();
    else {
      waiters.add(waiter);
      queued = this.#budget.enqueue({ account: this, bytes, granted: grant });
    }
    return waiter;
  }

  release(bytes: number): void {
    invariant(this.#isClosed || bytes <= this.taken, 'an account releases only what it has taken');
    this.take(-bytes);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const waiter of this.#waiters ?? []) waiter.cancel();
    if (this.taken > 0) this.#budget.charge(this, -this.taken);
  }

  sample(): void {
    const movedBytes = this.holder?.movedBytes() ?? 0;
    if (this.idleChecks !== undefined && movedBytes - this.#movedBytes < progressBytes) this.idleChecks++;
    else {
      this.idleChecks = 0;
      this.#movedBytes = movedBytes;
    }
  }

  evict(): void {
    this.close();
    this.holder?.evict();
  }
}

function leastBy<T>(items: Iterable<T>, keyOf: (item: T) => number): T | undefined {
  let least: T | undefined;
  for (const item of items) if (least === undefined || keyOf(item) < keyOf(least)) least = item;
  return least;
}
