import type { DueTimer } from './due-timer.ts';

/** Why a worker is asked which jobs it runs. It hands over when it has become a standby, or has gone silent. */
export type Question = 'joining' | 'handing-over' | 'resetting';

/** docs/internals/jobs.md#workers has the diagram. */
export type WorkerState =
  | { readonly kind: 'working' | 'leaving' }
  | { readonly kind: Question; readonly serial: number; readonly next: 'working' | 'leaving' }
  /** Its connection has ended, and it may return for its jobs until then. `mayHaveCrashed`: nobody has closed that connection. */
  | { readonly kind: 'away'; untilMs: number; readonly mayHaveCrashed: boolean };

/** What a subscription knows of a consumer that says which jobs it runs. */
export class Worker {
  readonly id: string;
  readonly isOneOfSeveral: boolean;
  state: WorkerState = { kind: 'working' };
  /** The topic's next owner would not wait for it yet. */
  isBeingRecorded: boolean = false;
  /** The jobs that it has not begun are taken back one timeout after this. */
  silentSinceMs: number | undefined;
  /** It has said something since its last delivery. */
  isHeard: boolean = true;
  /** It has lost an attempt since it last said something, and may still be running that. */
  hasLost: boolean = false;
  /** Ends its silence or its absence. */
  timer: DueTimer | undefined;
  /** What follows the answer to the `lost` notice with this serial. */
  readonly unanswered: Map<number, () => void> = new Map();
  /** The jobs that are being cancelled, until it gives them back without having begun them. */
  readonly cancelled: Set<string> = new Set();

  constructor(id: string, isOneOfSeveral: boolean) {
    this.id = id;
    this.isOneOfSeveral = isOneOfSeveral;
  }

  get takesJobs(): boolean {
    const { state } = this;
    return !this.isBeingRecorded && (state.kind === 'joining' ? state.next : state.kind) === 'working';
  }

  /** Of the question that it has to answer. */
  get serial(): number | undefined {
    return 'serial' in this.state ? this.state.serial : undefined;
  }

  /** No other question replaces that of a reset. */
  ask(question: Question, serial: number): void {
    const { state } = this;
    const isLeaving = ('next' in state ? state.next : state.kind) === 'leaving';
    this.state = { kind: state.kind === 'resetting' ? 'resetting' : question, serial, next: isLeaving ? 'leaving' : 'working' };
  }

  answer(): void {
    if ('next' in this.state) this.state = { kind: this.state.next };
  }

  leave(): void {
    this.state = 'next' in this.state ? { ...this.state, next: 'leaving' } : { kind: 'leaving' };
  }

  disconnect(untilMs: number, mayHaveCrashed: boolean): void {
    this.state = { kind: 'away', untilMs, mayHaveCrashed };
  }

  heard(nowMs: number): void {
    this.isHeard = true;
    this.hasLost = false;
    if (this.silentSinceMs !== undefined) this.silentSinceMs = nowMs;
  }
}
