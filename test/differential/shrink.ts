import type { Difference } from './difference.ts';
import type { Program, Step } from './program.ts';

/** Options that a step cannot lose. */
const required = new Set(['op', 'name', 'first', 'count', 'start', 'to', 'pick', 'seconds']);
/** Candidates tried at once. A run mostly waits, so this shortens shrinking almost in proportion. */
const candidatesCount = 8;

interface Edit {
  /** Identifies the edit across rounds, so that one which failed is not tried again. */
  id: string;
  apply(draft: Draft): Draft;
}

/** Removed steps leave a hole, so that indexes stay valid and edits can be combined. */
type Draft = Omit<Program, 'steps'> & { steps: (Step | undefined)[] };

const programOf = (draft: Draft): Program => ({ ...draft, steps: draft.steps.filter((step) => step !== undefined) });
const without = <T extends object>(value: T, key: string): T => Object.fromEntries(Object.entries(value).filter(([other]) => other !== key)) as T;

/** Removes steps and options, and lowers counts, for as long as `differs` still finds a difference. */
export async function shrink(difference: Difference, differs: (program: Program) => Promise<Difference | undefined>): Promise<Difference> {
  let draft: Draft = difference.program;
  let shortest = difference;
  const failed = new Set<string>();
  for (;;) {
    const edits = editsOf(draft)
      .filter(({ id }) => !failed.has(id))
      .slice(0, candidatesCount);
    if (edits.length === 0) return shortest;
    const results = await Promise.all(edits.map(({ apply }) => differs(programOf(apply(draft)))));
    for (const [index, { id }] of edits.entries()) if (results[index] === undefined) failed.add(id);
    const good = edits.filter(({ id }) => !failed.has(id));
    // Edits that keep the difference one by one usually keep it together. The last prefix is the first edit alone.
    const prefixes = [...new Set([good.length, Math.ceil(good.length / 2), 1])].filter((count) => count <= good.length && count > 0);
    for (const count of prefixes) {
      const combined = good.slice(0, count).reduce((edited, { apply }) => apply(edited), draft);
      const result = count === 1 ? results.find((one) => one !== undefined) : await differs(programOf(combined));
      if (result === undefined) continue;
      let kept = 0;
      draft = { ...combined, steps: combined.steps.map((step) => (step !== undefined && kept++ < result.program.steps.length ? step : undefined)) };
      shortest = result;
      break;
    }
  }
}

/** Ordered by how much they are likely to remove. */
function editsOf(draft: Draft): Edit[] {
  const steps = draft.steps.flatMap((step, index) => (step === undefined ? [] : [{ step, index }]));
  const change = (id: string, index: number, edit: (step: Step) => Step | undefined): Edit => ({
    id: `${id} of step ${index}`,
    apply: (edited) => ({ ...edited, steps: edited.steps.map((step, at) => (at === index && step !== undefined ? edit(step) : step)) }),
  });
  const removals = steps.slice(0, -1).map(({ index }) => change('removal', index, () => undefined));
  const settings = Object.keys(without(draft, 'steps')).map((key): Edit => ({ id: key, apply: (edited) => without(edited, key) }));
  const options = steps.flatMap(({ step, index }) =>
    Object.keys(step)
      .filter((key) => !required.has(key) && !isNeeded(step, key))
      .map((key) => change(key, index, (edited) => without(edited, key))),
  );
  const counts = steps.flatMap(({ step, index }) =>
    (step.op === 'publish' ? [1, 2, Math.ceil(step.count / 2)].filter((count) => count < step.count) : []).map((count) =>
      change(`count ${count}`, index, (edited) => (edited.op === 'publish' ? { ...edited, count: Math.min(count, edited.count) } : edited)),
    ),
  );
  return [...removals.reverse(), ...settings, ...options, ...counts];
}

/** Without these options a step would be invalid, or its outcome would depend on the broker's assignment of keys. */
function isNeeded(step: Step, key: string): boolean {
  if (step.op === 'commit' || step.op === 'abort') return true;
  return step.op === 'subscribe' && step.consumers !== undefined && ['type', 'sticky', 'autoAck'].includes(key);
}
