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
export const cycleSeedsCount = 3000;
const eventsPerCell = 5;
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
  const cells = shapes.flatMap((shape) => cellsOf(shape, random));
  const all = Array.from({ length: Math.max(cells.length, cycleSeedsCount) }, (_, index) => cells[index]);
  return shuffled(random, all);
}

function cellsOf(shape: Shape, random: SimRandom): Cell[] {
  const mixed = (role: StepKind['role']): StepKind[] => shuffled(random, kinds).filter((kind) => kind.role === role && suits(kind, shape));
  const targets = mixed('feature').flatMap((kind) => (kind.variants ?? [undefined]).map((variant) => ({ kind, variant })));
  // A program may have only one step of a kind, so partners are half the list apart.
  const half = Math.ceil(targets.length / 2);
  return Array.from({ length: half }, (_, index) => targets.filter((_, at) => at % half === index)).flatMap((features) => {
    // Real bookies are slow, so the events that need them share a cell.
    const events = mixed('event').sort((a, b) => Number(b.needsBookies ?? false) - Number(a.needsBookies ?? false));
    const count = Math.ceil(events.length / eventsPerCell);
    const edge = (index: number): number => Math.round((index * events.length) / count);
    return Array.from({ length: count }, (_, index) => ({ shape, features, events: events.slice(edge(index), edge(index + 1)) }));
  });
}

export function shuffled<T>(random: SimRandom, list: readonly T[]): T[] {
  const ranked = list.map((item) => ({ item, rank: random.fraction() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}
