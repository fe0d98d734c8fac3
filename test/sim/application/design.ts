import { SimRandom } from '@daybook/runtime/sim';
import { kinds } from './kinds.ts';
import { type Shape, type StepKind, shapes, suits } from './program.ts';

/* A covering design: every variant of a feature shares a cell with every event, on every shape that suits both. */

export interface Target {
  readonly kind: StepKind;
  readonly variant?: string | undefined;
}

/** What a seed's program must have: these features, and then these events. */
export interface Cell {
  readonly shape: Shape;
  readonly features: readonly Target[];
  readonly events: readonly StepKind[];
}

/** Any run of this many seeds has every cell once. The seeds that are left over have none. */
const cycleSeedsCount = 3000;
/** The other seeds have few events, so fewer of their checks are excused. */
const cellsCountMax = 2700;
/** A costly feature is in each of its cells once in this many cycles. */
const costlyCyclesCount = 4;

let slots: readonly (Cell | undefined)[] | undefined;

export function cellOf(seed: number): Cell | undefined {
  slots ??= layOut();
  const cell = slots[seed % slots.length];
  const hasCostly = (seed + Math.floor(seed / slots.length)) % costlyCyclesCount === 0 || cell === undefined;
  return hasCostly ? cell : { ...cell, features: cell.features.filter(({ kind }) => !kind.isCostly) };
}

/** The order is mixed, so that a short run is a fair sample. */
function layOut(): (Cell | undefined)[] {
  const random = new SimRandom(0).fork('design');
  const pairs = shapes.flatMap((shape) => pairsOn(shape, random));
  const cells = pairs.flatMap((pair) => cellsOf(pair, Math.floor(cellsCountMax / pairs.length), random));
  const all = Array.from({ length: cycleSeedsCount }, (_, index) => cells[index]);
  return shuffled(random, all);
}

function pairsOn(shape: Shape, random: SimRandom): Omit<Cell, 'events'>[] {
  const targets = mixed('feature', shape, random).flatMap((kind) => (kind.variants ?? [undefined]).map((variant) => ({ kind, variant })));
  // A program may have only one step of a kind, so partners are half the list apart.
  const half = Math.ceil(targets.length / 2);
  return Array.from({ length: half }, (_, index) => ({ shape, features: targets.filter((_, at) => at % half === index) }));
}

/** Deals all events to `count` cells. */
function cellsOf(pair: Omit<Cell, 'events'>, count: number, random: SimRandom): Cell[] {
  // Real bookies are slow, so the events that need them share a cell.
  const events = mixed('event', pair.shape, random).sort((a, b) => Number(b.needsBookies ?? false) - Number(a.needsBookies ?? false));
  const edge = (index: number): number => Math.round((index * events.length) / count);
  return Array.from({ length: count }, (_, index) => ({ ...pair, events: events.slice(edge(index), edge(index + 1)) }));
}

function mixed(role: StepKind['role'], shape: Shape, random: SimRandom): StepKind[] {
  return shuffled(random, kinds).filter((kind) => kind.role === role && suits(kind, shape));
}

export function shuffled<T>(random: SimRandom, list: readonly T[]): T[] {
  const ranked = list.map((item) => ({ item, rank: random.fraction() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}
