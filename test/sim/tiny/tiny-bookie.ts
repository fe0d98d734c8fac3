import type { BookieCode, BookieId } from '@daybook/proto';

export interface TinyReply {
  readonly code: BookieCode;
  /** Last-add-confirmed of the newest entry. */
  readonly lac?: number;
  /** Of a fence: the newest entry that it shows. */
  readonly entryId?: number;
  readonly isEnd?: boolean;
}

export interface Message {
  readonly kind: 'append' | 'fence' | 'read';
  readonly from: string;
  readonly bookie: BookieId;
  readonly entryId?: number;
  /** Carried by an entry. */
  readonly lac?: number;
  readonly isRecovery?: boolean;
  readonly index: number;
  readonly admission?: number;
  readonly isGivenUp?: boolean;
  readonly reply?: TinyReply;
}

const texts = new WeakMap<Message, string>();

/** Two messages at one bookie that have the same text are the same. */
export function textOf(message: Message): string {
  return texts.getOrInsertComputed(message, () => describe(message));
}

function describe({ kind, from, entryId, lac, isRecovery, admission, isGivenUp, reply }: Message): string {
  const what = `${from} ${kind}${isRecovery === true ? ' (recovery)' : ''} ${entryId ?? ''}.${lac ?? ''}.${admission ?? ''}`;
  return `${what}${isGivenUp === true ? ' late' : ''}${reply === undefined ? '' : ` ${replyText(reply)}`}`;
}

export function replyText({ code, lac, entryId, isEnd }: TinyReply): string {
  return `${code} ${lac ?? ''}${entryId === undefined ? '' : ` at ${entryId}`}${isEnd ? ' end' : ''}`;
}

/** Entries and a fence, durable at once. */
export class TinyBookie {
  readonly id: BookieId;
  isLimbo = false;
  readonly everHeld = new Set<number>();
  #isFenced = false;
  readonly #lacs = new Map<number, number>();
  #fingerprint: string | undefined;

  constructor(id: string) {
    this.id = id as BookieId;
  }

  clone(): TinyBookie {
    const copy = new TinyBookie(this.id);
    copy.isLimbo = this.isLimbo;
    copy.#isFenced = this.#isFenced;
    for (const [entryId, lac] of this.#lacs) copy.#lacs.set(entryId, lac);
    for (const entryId of this.everHeld) copy.everHeld.add(entryId);
    return copy;
  }

  /** As it is now: asked for when it does not change any more. */
  fingerprint(): string {
    this.#fingerprint ??= this.#describe();
    return this.#fingerprint;
  }

  #describe(): string {
    let text = `${this.isLimbo ? 'L' : ''}${this.#isFenced ? 'F' : ''}`;
    for (let entryId = 0; entryId < 3; entryId++) text += `${this.everHeld.has(entryId) ? '+' : ''}${this.#lacs.get(entryId) ?? '_'},`;
    return text;
  }

  /** Its journal was lost with everything in it. */
  forget(isLimbo: boolean): void {
    this.isLimbo = isLimbo;
    this.#isFenced = false;
    this.#lacs.clear();
  }

  serve(message: Message, { defect, provesEnds = false }: { defect?: string; provesEnds?: boolean }): TinyReply {
    const negative: TinyReply = { code: this.isLimbo ? 'UNKNOWN_LEDGER_STATE' : 'NO_ENTRY' };
    switch (message.kind) {
      case 'append':
        if (this.isLimbo) return { code: 'READ_ONLY' };
        if (this.#isFenced && message.isRecovery !== true) return { code: 'FENCED' };
        this.#lacs.set(message.entryId as number, message.lac as number);
        this.everHeld.add(message.entryId as number);
        return { code: 'OK' };
      case 'fence': {
        this.#isFenced = true;
        const ids = [...this.#lacs.keys()].sort((a, b) => b - a);
        const entryId = (defect === 'an older entry as the end' ? ids[1] : undefined) ?? ids[0];
        if (!provesEnds) return entryId === undefined ? negative : { code: 'OK', lac: this.#lacs.get(entryId) as number };
        const isEnd = !this.isLimbo || defect === 'an end from limbo';
        if (entryId === undefined) return isEnd ? { code: 'NO_ENTRY', isEnd } : negative;
        return { code: 'OK', lac: this.#lacs.get(entryId) as number, entryId, isEnd };
      }
      case 'read':
        if (defect !== 'reads do not fence') this.#isFenced = true;
        return this.#lacs.has(message.entryId as number) ? { code: 'OK', lac: this.#lacs.get(message.entryId as number) as number } : negative;
    }
  }
}
