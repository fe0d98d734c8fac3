import { comparePositions, type Position } from '@daybook/proto';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';
import { positionIn, withPosition } from './base/position-property.ts';

/* Cursor properties. They are persisted together with the position that they describe. */
const leadsKey: CursorProperty = 'daybook.replicated.leads';
/** Rises each time a subscription of this name is made replicated. All clusters adopt the highest. */
export const generationKey: CursorProperty = 'daybook.replicated.generation';
/** The generation whose update created this cursor. */
const copyOfKey: CursorProperty = 'daybook.replicated.copyOf';
const rewoundKey: CursorProperty = 'daybook.replicated.rewound';

/** Under the name that Pulsar's brokers give it. */
export const replicatedMark: CursorProperty = 'pulsar.replicated.subscription';

export function isReplicated({ properties }: Pick<Cursor, 'properties'>): boolean {
  return properties.get(replicatedMark) === 1n;
}

/** By the value of {@link leadsKey}. A subscription that `starts` was made replicated here, and nothing has moved it since. */
const roles = ['follows', 'leads', 'starts'] as const;
export type Role = (typeof roles)[number];

/** 0 for a subscription that an earlier release or Pulsar has made replicated. */
export function generationOf({ properties }: Pick<Cursor, 'properties'>): number {
  return Number(properties.get(generationKey) ?? 0);
}

/** The cursor properties of a replicated subscription on a new partition. */
export function replicatedProperties(generation: number): Map<string, bigint> {
  return new Map([
    [replicatedMark, 1n],
    [generationKey, BigInt(generation)],
  ]);
}

/** The cursor properties of a subscription that a remote cluster's update creates. */
export function copyProperties(generation: number): Map<string, bigint> {
  return replicatedProperties(generation).set(copyOfKey, BigInt(generation));
}

/** Decides whether a replicated subscription sends its position to other clusters, and which of theirs it accepts. */
export class ReplicationRole {
  readonly #cursor: Cursor;
  /** Since the topic was loaded, a local consumer was the last to move the cursor. */
  #isConsumed = false;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
  }

  get current(): Role {
    return roles[Number(this.#cursor.properties.get(leadsKey) ?? 0)] ?? 'follows';
  }

  /** Makes the subscription replicated on a client's request. */
  begin(generation: number): void {
    this.#set(replicatedProperties(Math.max(generation, generationOf(this.#cursor) + 1)));
    if (this.#isConsumed) this.#setRole('leads');
    else if (this.current === 'follows') this.#setRole('starts');
  }

  /** A remote cluster replicates a subscription of this name. An operator's choice not to replicate it from here stays. */
  join(generation: number): void {
    if (!this.#cursor.properties.has(replicatedMark)) this.#set(new Map([[replicatedMark, 1n]]));
    if (generation > generationOf(this.#cursor)) this.#set(new Map([[generationKey, BigInt(generation)]]));
    if (this.#isConsumed) this.acknowledged();
  }

  /** A remote cluster's update has created the subscription. */
  get isCopy(): boolean {
    return this.#cursor.properties.has(copyOfKey);
  }

  isCopyOf(generation: number): boolean {
    return this.#cursor.properties.get(copyOfKey) === BigInt(generation);
  }

  /** A local consumer has acknowledged a message. The lead is stored with that acknowledgement, so no restart separates them. */
  acknowledged(): void {
    this.#isConsumed = true;
    if (isReplicated(this.#cursor)) this.#setRole('leads');
  }

  /** Gives up the lead. Call when anything other than a local consumer's acknowledgement moves the cursor. */
  resign(): void {
    this.#isConsumed = false;
    this.#setRole('follows');
  }

  /** Other clusters repeat their positions, which must not undo a backward seek from `from`. */
  rewound(from: Position): void {
    if (!isReplicated(this.#cursor) || comparePositions(this.#cursor.markDelete, from) >= 0 || !this.accepts(from)) return;
    this.#cursor.setProperties(withPosition(this.#cursor.properties, rewoundKey, from));
  }

  accepts(position: Position): boolean {
    return comparePositions(position, positionIn(this.#cursor.properties, rewoundKey) ?? ({ ledgerId: -1, entryId: -1 } as Position)) > 0;
  }

  #setRole(role: Role): void {
    if (this.current !== role) this.#set(new Map([[leadsKey, BigInt(roles.indexOf(role))]]));
  }

  #set(properties: ReadonlyMap<string, bigint>): void {
    this.#cursor.setProperties(new Map([...this.#cursor.properties, ...properties]));
  }
}
