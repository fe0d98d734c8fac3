import type { SimRandom } from '@daybook/runtime/sim';
import type { StorageKind } from './machines/storage/storage.ts';
import type { World } from './world.ts';

/* A run is a program: plain data that a seed determines, and that shrinks by leaving out steps. */

export const shapes = ['plain', 'partitioned', 'scalable'] as const;
export type Shape = (typeof shapes)[number];

/** Each tenant has one topic, `TENANT/shop/orders`. */
export const tenants = ['acme', 'beta'] as const;
export type Tenant = (typeof tenants)[number];

export interface Arguments {
  /** The topic that the step concerns. Without it, the step concerns all. */
  readonly tenant?: Tenant;
  /** One of its kind's `variants`. */
  readonly variant?: string;
}

export interface Step {
  readonly kind: string;
  /** The pause before it begins. The step before it may still be running. */
  readonly afterMs: number;
  readonly args: Arguments;
}

export interface Program {
  /** Determines delays, and all other chance within the run. */
  readonly seed: number;
  readonly brokersCount: number;
  readonly latencyMaxMs: number;
  /** Some reads and watches of the metadata are late by up to this long; none by default. */
  readonly metadataLagMaxMs?: number;
  /** In memory by default. */
  readonly storage?: StorageKind;
  /** Clients name the scalable topics with `topic://`. */
  readonly usesTopicDomain?: boolean;
  readonly shapes: Readonly<Record<Tenant, Shape>>;
  readonly steps: readonly Step[];
}

/** Only the brokers of such a program have tiered storage. */
export function mayOffload({ steps }: Program): boolean {
  return steps.some(({ kind, args }) => kind === 'offload' || (args as { changes?: unknown[] }).changes?.includes('offload'));
}

/** Only the brokers of such a program keep metrics. */
export function mayScrape({ steps }: Program): boolean {
  return steps.some(({ kind }) => kind === 'scrape-metrics' || kind === 'use-extremes');
}

/** What a kind knows when it draws a step. */
export interface Draft {
  readonly random: SimRandom;
  /** The tenant of this step. Most steps have the first one, so that they meet. */
  readonly tenant: Tenant;
  readonly shape: Shape;
  pick<T>(choices: readonly T[]): T;
  /** A whole number in [min, max]. */
  integer(min: number, max: number): number;
  /** A name that no other step has, such as `reader3`. */
  name(prefix: string): string;
  /** The arguments of the earlier steps of a kind. */
  earlier<A extends Arguments>(kind: StepKind<A>): A[];
}

/** Any earlier step may be missing in a shrunk program, so a step does nothing if its handle does not exist. */
export interface StepKind<A extends Arguments = Arguments> {
  readonly name: string;
  /** A feature is what an application does, and an event is what happens to it. Coverage counts their combinations. */
  readonly role: 'feature' | 'event';
  /** Coverage tells these apart. */
  readonly variants?: readonly string[];
  /** The shapes that it applies to; all by default. */
  readonly shapes?: readonly Shape[];
  /** How often it is drawn among the kinds that a seed has turned on; 1 by default. */
  readonly weight?: number;
  /** The share of programs that get one such step, at any place. A seed never turns it on, and a feature joins no other cell than its own. */
  readonly share?: number;
  /** Whether a kind with a share may join these steps; always by default. */
  joins?(steps: readonly Step[]): boolean;
  /** Kinds that a seed turns on together with this one. */
  readonly needs?: readonly string[];
  /** Kinds that follow it at once, because they would seldom meet it by chance. */
  readonly sequel?: readonly string[];
  /** A program with such a step has real bookies. */
  readonly needsBookies?: boolean;
  /** It can only be the first step of a program. */
  readonly isOpening?: boolean;
  /** It takes many times as long as a usual program, so the design gives it fewer seeds. */
  readonly isCostly?: boolean;
  /** The next step begins only when this one has ended. */
  readonly isExclusive?: boolean;
  /** Returns plain JSON, or undefined if the step makes no sense here. */
  draw(draft: Draft): A | undefined;
  /** A rejection is a fault of the model. What has not ended when the world has healed counts as a call that hangs. */
  run(world: World, args: A): Promise<void> | void;
  /** The step as a line or two of the program that a user would write. */
  print(args: A): string;
}

export function suits(kind: StepKind, shape: Shape): boolean {
  return kind.shapes?.includes(shape) !== false;
}
