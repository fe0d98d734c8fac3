import { SimRandom } from '@daybook/runtime/sim';
import { type Cell, cellOf, shuffled, type Target } from './design.ts';
import { choicesOf, Drafting } from './drafting.ts';
import { kindNamed, kinds } from './kinds.ts';
import { type Program, type StepKind, shapes, suits } from './program.ts';

/** Of the programs whose steps need no real bookies, this share has them. */
const bookiesShare = 0.1;

/** Each seed turns on its own few features and events, so that they meet often. With `only`, it has no cell, and its features are among those. */
export function programOf(seed: number, only?: readonly string[]): Program {
  const random = new SimRandom(seed).fork('program');
  const { integer, pick } = choicesOf(random);
  const cell = only === undefined ? cellOf(seed) : undefined;
  const setUp = {
    seed,
    brokersCount: integer(2, 3),
    latencyMaxMs: pick([1, 5, 40]),
    shapes: { acme: cell?.shape ?? pick(shapes), beta: pick(shapes) },
  };
  const usable = kinds.filter((kind) => suits(kind, setUp.shapes.acme));
  const pooled = usable.filter(({ share }) => share === undefined);
  const features = pooled.filter(({ role, name }) => (only === undefined ? role === 'feature' : only.includes(name)));
  const events = pooled.filter(({ role }) => role === 'event');
  const some = (among: readonly StepKind[], count: number): StepKind[] => Array.from({ length: among.length && count }, () => pick(among));
  const drafting = new Drafting(random, setUp.shapes);
  if (cell === undefined) drawFreely(drafting, random, [...some(features, integer(1, 3)), ...some(events, integer(0, 3))]);
  else drawCell(drafting, random, cell, some(features, integer(0, 1)));
  const lag = random.chance(0.3) && { metadataLagMaxMs: 100 };
  const domain = setUp.shapes.acme === 'scalable' && random.chance(0.4) && { usesTopicDomain: true };
  for (const kind of usable) {
    if (kind.share === undefined || drafting.has(kind)) continue;
    // Each kind has a random stream of its own, so that it changes only the programs that get it.
    const own = new SimRandom(seed).fork(kind.name);
    const isWanted = own.chance(kind.share) && (kind.role === 'event' || (only ?? cell) === undefined);
    if (isWanted || only?.includes(kind.name)) drafting.insert(kind, own);
  }
  const steps = drafting.steps.filter(({ kind }) => kindNamed(kind).joins?.(drafting.steps) !== false);
  const hasBookies = steps.some(({ kind }) => kindNamed(kind).needsBookies) || new SimRandom(seed).fork('storage').chance(bookiesShare);
  return { ...setUp, ...lag, ...domain, ...(hasBookies && { storage: 'bookies' }), steps };
}

function drawFreely(drafting: Drafting, random: SimRandom, chosen: readonly StepKind[]): void {
  const pool = poolOf(chosen);
  const count = choicesOf(random).integer(8, 24);
  for (let attempt = 0; drafting.steps.length < count && attempt < 200; attempt++) drafting.addAny(pool);
}

/** The cell's features come first, and then its events. Random steps come before, between and after them. */
function drawCell(drafting: Drafting, random: SimRandom, cell: Cell, others: readonly StepKind[]): void {
  const { integer, pick } = choicesOf(random);
  // An exclusive feature would keep the one before it from overlapping with the events.
  const rank = ({ kind }: Target): number => (kind.isOpening ? 0 : kind.isExclusive ? 1 : 2);
  const features = shuffled(random, cell.features).sort((a, b) => rank(a) - rank(b));
  const targets: Target[] = [...features, ...shuffled(random, cell.events).map((kind) => ({ kind }))];
  const pool = poolOf([...features.map(({ kind }) => kind), pick(cell.events), ...others].filter(({ share }) => share === undefined));
  const fill = (count: number, waiting: readonly Target[]): void => {
    // A random step must not use up a kind of which a program has only one.
    const free = pool.filter((kind) => kind.name === 'send' || waiting.every((target) => target.kind !== kind));
    for (let index = 0; index < count; index++) drafting.addAny(free);
  };
  for (const [index, target] of targets.entries()) {
    const { role, isOpening, needs = [] } = target.kind;
    const addNeeded = (): void => {
      for (const kind of needs.map(kindNamed)) if (!drafting.has(kind)) drafting.addExactly({ kind });
    };
    if (!isOpening) fill(integer(0, role === 'feature' ? 3 : 1), targets.slice(index));
    if (role === 'event') addNeeded();
    drafting.addExactly(target);
    addNeeded();
  }
  fill(integer(1, 4), []);
}

/** These kinds, `send`, and all that they need. */
function poolOf(chosen: readonly StepKind[]): StepKind[] {
  const pool = new Set([kindNamed('send'), ...chosen]);
  for (const { needs = [] } of pool) for (const name of needs) pool.add(kindNamed(name));
  return [...pool];
}
