import { SimRandom } from '@daybook/runtime/sim';
import { kindNamed, kinds } from './kinds.ts';
import { type Arguments, type Draft, type Program, type Step, type StepKind, shapes, tenants } from './program.ts';

/** Most steps overlap with the one before them. */
const pausesMs = [0, 0, 0, 1, 2, 5, 10, 20, 50, 100, 300, 1000, 3000];
const sequelPausesMs = [5, 50, 300];
/** Of the programs whose steps need no real bookies, this share has them. */
const bookiesShare = 0.1;

/** Each seed turns on its own few features and events, so that they meet often. With `only`, its features are among those. */
export function programOf(seed: number, only?: readonly string[]): Program {
  const random = new SimRandom(seed).fork('program');
  const { integer, pick } = choicesOf(random);
  const setUp = { seed, brokersCount: integer(2, 3), latencyMaxMs: pick([1, 5, 40]), shapes: { acme: pick(shapes), beta: pick(shapes) } };
  const some = (among: readonly StepKind[], count: number): StepKind[] => Array.from({ length: among.length && count }, () => pick(among));
  const usable = kinds.filter((kind) => kind.shapes?.includes(setUp.shapes.acme) !== false);
  const pooled = usable.filter(({ share }) => share === undefined);
  const features = pooled.filter(({ role, name }) => (only === undefined ? role === 'feature' : only.includes(name)));
  const events = pooled.filter(({ role }) => role === 'event');
  const chosen = new Set([kindNamed('send'), ...some(features, integer(1, 3)), ...some(events, integer(0, 3))]);
  for (const { needs = [] } of chosen) for (const name of needs) chosen.add(kindNamed(name));
  const steps: Step[] = [];
  let namesCount = 0;
  const name = (prefix: string): string => `${prefix}${++namesCount}`;
  const earlier = <A extends Arguments>(kind: StepKind<A>): A[] => steps.flatMap((step) => (step.kind === kind.name ? [step.args as A] : []));
  for (let attempt = 0, count = integer(8, 24); steps.length < count && attempt < 200; attempt++) {
    const tenant = random.chance(0.9) ? tenants[0] : tenants[1];
    const draft: Draft = { random, tenant, shape: setUp.shapes[tenant], isFirst: steps.length === 0, pick, integer, name, earlier };
    const first = weighted(random, [...chosen]);
    for (const kind of [first, ...(first.sequel ?? []).map(kindNamed)]) {
      const args = kind.shapes?.includes(draft.shape) === false ? undefined : kind.draw(draft);
      if (args !== undefined) steps.push({ kind: kind.name, afterMs: pick(kind === first ? pausesMs : sequelPausesMs), args });
    }
  }
  const lag = random.chance(0.3) && { metadataLagMaxMs: 100 };
  const domain = setUp.shapes.acme === 'scalable' && random.chance(0.4) && { usesTopicDomain: true };
  for (const kind of usable) {
    if (kind.share === undefined || kind.joins?.(steps) === false) continue;
    // Each kind has a random stream of its own, so that a new one changes only the programs that get it.
    const own = new SimRandom(seed).fork(kind.name);
    const choices = choicesOf(own);
    const isWanted = own.chance(kind.share);
    if (!(only?.includes(kind.name) || (isWanted && (only === undefined || kind.role === 'event')))) continue;
    // Some kinds count on being the first step.
    const at = choices.integer(1, steps.length);
    const args = kind.draw({ random: own, tenant: tenants[0], shape: setUp.shapes.acme, isFirst: false, ...choices, name, earlier });
    if (args !== undefined) steps.splice(at, 0, { kind: kind.name, afterMs: choices.pick(pausesMs), args });
  }
  const hasBookies = steps.some(({ kind }) => kindNamed(kind).needsBookies) || new SimRandom(seed).fork('storage').chance(bookiesShare);
  return { ...setUp, ...lag, ...domain, ...(hasBookies && { storage: 'bookies' }), steps };
}

function choicesOf(random: SimRandom): Pick<Draft, 'integer' | 'pick'> {
  const integer = (min: number, max: number): number => Math.floor(random.between(min, max + 1));
  return { integer, pick: <T>(choices: readonly T[]): T => choices[integer(0, choices.length - 1)] as T };
}

function weighted(random: SimRandom, among: readonly StepKind[]): StepKind {
  let rest = random.fraction() * among.reduce((sum, { weight = 1 }) => sum + weight, 0);
  for (const kind of among) {
    rest -= kind.weight ?? 1;
    if (rest < 0) return kind;
  }
  return among[0] as StepKind;
}
