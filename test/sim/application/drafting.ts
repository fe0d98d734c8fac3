import type { SimRandom } from '@daybook/runtime/sim';
import type { Target } from './design.ts';
import { kindNamed } from './kinds.ts';
import { type Arguments, type Draft, type Program, type Step, type StepKind, suits, type Tenant, tenants } from './program.ts';

/** Most steps overlap with the one before them. */
const pausesMs = [0, 0, 0, 1, 2, 5, 10, 20, 50, 100, 300, 1000, 3000];
const sequelPausesMs = [5, 50, 300];
/** The rarest variants come once in about 25 draws. */
const drawsMax = 150;
const preparationsMax = 12;

/** The steps of a program, while they are drawn. */
export class Drafting {
  readonly steps: Step[] = [];
  readonly #random: SimRandom;
  readonly #shapes: Program['shapes'];
  #namesCount: number = 0;

  constructor(random: SimRandom, shapes: Program['shapes']) {
    this.#random = random;
    this.#shapes = shapes;
  }

  has(kind: StepKind): boolean {
    return this.steps.some((step) => step.kind === kind.name);
  }

  /** Adds a step of one of these kinds, unless it makes no sense here. */
  addAny(among: readonly StepKind[]): void {
    const tenant = this.#random.chance(0.9) ? tenants[0] : tenants[1];
    const kind = weighted(this.#random, among);
    this.#append(kind, this.#draw(kind, tenant), tenant);
  }

  /** Adds a step on the first tenant's topic, after the earlier steps that it takes. It adds nothing if there is no such step. */
  addExactly(target: Target): void {
    const { kind } = target;
    const { length } = this.steps;
    // A variant may need an earlier step of its own kind.
    const preparations = [...(kind.needs ?? []).map(kindNamed), kind];
    for (let count = 0; count < preparationsMax; count++) {
      if (this.#tryToAdd(target)) return;
      this.#tryToAdd({ kind: preparations[count % preparations.length] as StepKind });
    }
    this.steps.length = length;
  }

  /** Inserts a step anywhere but at the start, where an opening step may be. */
  insert(kind: StepKind, random: SimRandom): void {
    const { integer, pick } = choicesOf(random);
    const at = integer(1, this.steps.length);
    const args = this.#draw(kind, tenants[0], random);
    if (args !== undefined) this.steps.splice(at, 0, { kind: kind.name, afterMs: pick(pausesMs), args });
  }

  #tryToAdd({ kind, variant }: Target): boolean {
    const [tenant] = tenants;
    const namesCount = this.#namesCount;
    for (let count = 0; count < drawsMax; count++) {
      const args = this.#draw(kind, tenant);
      if (args !== undefined && (args.tenant ?? tenant) === tenant && (variant === undefined || args.variant === variant)) {
        this.#append(kind, args, tenant);
        return true;
      }
      this.#namesCount = namesCount;
    }
    return false;
  }

  #append(kind: StepKind, args: Arguments | undefined, tenant: Tenant): void {
    const { pick } = choicesOf(this.#random);
    if (args !== undefined) this.steps.push({ kind: kind.name, afterMs: pick(pausesMs), args });
    for (const name of kind.sequel ?? []) {
      const next = this.#draw(kindNamed(name), tenant);
      if (next !== undefined) this.steps.push({ kind: name, afterMs: pick(sequelPausesMs), args: next });
    }
  }

  #draw(kind: StepKind, tenant: Tenant, random: SimRandom = this.#random): Arguments | undefined {
    const shape = this.#shapes[tenant];
    if (!suits(kind, shape) || (kind.isOpening && this.steps.length > 0)) return undefined;
    const { integer, pick } = choicesOf(random);
    return kind.draw({ random, tenant, shape, integer, pick, name: this.#name, earlier: this.#earlier });
  }

  readonly #name: Draft['name'] = (prefix) => `${prefix}${++this.#namesCount}`;

  readonly #earlier: Draft['earlier'] = <A extends Arguments>({ name }: StepKind<A>) =>
    this.steps.filter(({ kind }) => kind === name).map(({ args }) => args as A);
}

export function choicesOf(random: SimRandom): Pick<Draft, 'integer' | 'pick'> {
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
