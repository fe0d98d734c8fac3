import type { MessageRef } from '../../../common/contract/dead-letters.ts';

/** What a subscription knows of a consumer that says which jobs it runs. */
export class Worker {
  readonly id: string;
  readonly isOneOfSeveral: boolean;
  /** The `reclaim` notice that it has not answered yet. After a `reset`, it gets no jobs and its reports are ignored until then. */
  asked: { readonly serial: number; readonly why: 'join' | 'handover' | 'reset' } | undefined;
  /** It takes no more jobs. */
  isLeaving: boolean = false;
  /** Its connection has ended, and it may still return for its jobs. */
  isAbsent: boolean = false;
  /** The jobs that it has not reported as begun are taken back one timeout after this. */
  quietSinceMs: number | undefined;
  /** It has said something since its last delivery. */
  isHeard: boolean = true;
  /** It has lost an attempt since it last said something, and may still be running that. */
  hasLost: boolean = false;
  /** The job that it handles alone. */
  alone: MessageRef | undefined;
  /** The keys that are blocked until it has answered the `lost` notice with this serial. */
  readonly blockedKeys: Map<number, string> = new Map();

  constructor(id: string, isOneOfSeveral: boolean) {
    this.id = id;
    this.isOneOfSeveral = isOneOfSeveral;
  }

  get takesJobs(): boolean {
    return !this.isLeaving && (this.asked === undefined || this.asked.why === 'join');
  }

  heard(nowMs: number): void {
    this.isHeard = true;
    this.hasLost = false;
    if (this.quietSinceMs !== undefined) this.quietSinceMs = nowMs;
  }
}
