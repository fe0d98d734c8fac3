import { comparePositions, type Position } from '@daybook/proto';
import { positionIn, withPosition } from '../../features/subscriptions/base/position-property.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';

/** The entry of the last seek to a message. Persisted, as are the two properties of each kind of client. */
const soughtKey: CursorProperty = 'daybook.soughtEntry';

/**
 * What a subscription remembers of the batches of one kind of client. A client keeps its messages when it reconnects, also to another
 * broker, and acknowledges them by the indexes that it has got. docs/internals/jobs.md#batches-for-pulsars-clients has the rules.
 */
export class BatchHistory {
  readonly #cursor: Cursor;
  readonly #byIndexKey: string;
  readonly #thinnedKey: string;

  constructor(cursor: Cursor, clientVersion: string | undefined) {
    const kind = /^Pulsar[ -](Java|CPP|Go)/.exec(clientVersion ?? '')?.[1] ?? 'other';
    this.#cursor = cursor;
    this.#byIndexKey = `${'daybook.acksByIndex' satisfies CursorProperty}:${kind}`;
    this.#thinnedKey = `${'daybook.thinnedUpTo' satisfies CursorProperty}:${kind}`;
  }

  /** Whether such a client may have got this batch without its acknowledged messages. */
  mayBeThinned(position: Position): boolean {
    const upTo = positionIn(this.#cursor.properties, this.#thinnedKey);
    return upTo !== undefined && comparePositions(position, upTo) <= 0;
  }

  /** After a seek into a batch, a client drops the messages before its target by their indexes. */
  wantsThinned(position: Position): boolean {
    const { properties } = this.#cursor;
    const sought = positionIn(properties, soughtKey);
    return (sought === undefined || comparePositions(sought, position) !== 0) && (!properties.has(this.#byIndexKey) || this.mayBeThinned(position));
  }

  thinned(position: Position): void {
    if (!this.mayBeThinned(position)) this.#cursor.setProperties(withPosition(this.#cursor.properties, this.#thinnedKey, position));
  }

  acknowledgedByIndex(): void {
    const { properties } = this.#cursor;
    if (!properties.has(this.#byIndexKey)) this.#cursor.setProperties(new Map(properties).set(this.#byIndexKey, 1n));
  }

  seeking(position: Position): void {
    this.#cursor.setProperties(withPosition(this.#cursor.properties, soughtKey, position));
  }
}
