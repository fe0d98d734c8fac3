import type { AckSet } from './ack-set.ts';
import type { CursorOrder } from './cursor-order.ts';
import type { CursorRecords } from './cursor-records.ts';

export interface RecoveredCursor {
  readonly order: CursorOrder;
  readonly acks: AckSet;
  readonly properties: Map<string, bigint>;
  readonly records: CursorRecords;
}

/** A cursor's state, as it is now. */
export interface NamedCursor extends RecoveredCursor {
  readonly name: string;
}
