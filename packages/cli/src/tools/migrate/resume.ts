import type { MigrationRecord, RecordedPlan } from './record.ts';
import { Selection, type SelectionOptions, wholeName } from './selection.ts';

const selectionFields = ['tenant', 'namespace', 'topic'] as const;

/** The options that earlier runs add to those that were given. */
export function resumedOptions(record: MigrationRecord, given: RecordedPlan): RecordedPlan {
  const { plans: unfinished = [], repeated } = record.get('source');
  const asked = new Selection(given);
  const all = unfinished.length === 0 && asked.isEverything && repeated !== undefined ? [repeated] : unfinished;
  const overlapping = all.filter((plan) => new Selection(plan).overlaps(asked));
  const cutOvers = overlapping.filter(({ cutOver }) => cutOver);
  // Without a selection, an interrupted cut-over goes first, and never widens to namespaces that are only being copied.
  const plans = asked.isEverything && cutOvers.length > 0 ? cutOvers : overlapping;
  const selected = asked.isEverything ? unionOf(plans) : {};
  const selection = new Selection({ ...given, ...selected });
  /** An option that gives data up applies only to what it was given for. */
  const isGivenForAll = (flag: 'overwrite' | 'abandonTransactions'): boolean => {
    const flagged = plans.filter((plan) => plan[flag]);
    return flagged.length > 0 && new Selection(unionOf(flagged)).covers(selection);
  };
  const serviceUrl = plans.findLast((plan) => plan.serviceUrl)?.serviceUrl;
  return {
    ...selected,
    ...(given.serviceUrl === undefined && serviceUrl && { serviceUrl }),
    ...(given.manual === undefined && given.serviceUrl === undefined && plans.some(({ manual }) => manual) && { manual: true }),
    ...(!given.overwrite && isGivenForAll('overwrite') && { overwrite: true }),
    ...(!given.abandonTransactions && isGivenForAll('abandonTransactions') && { abandonTransactions: true }),
  };
}

/** As on the command line. */
export function optionsText(options: RecordedPlan): string {
  return Object.entries(options)
    .flatMap(([name, value]) => {
      const flag = `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
      return value === true ? flag : (value as string[]).map((one) => `${flag} ${one}`);
    })
    .join(' ');
}

/** Replaces what earlier plans say about the selection of `options`. */
export function savePlan(record: MigrationRecord, options: RecordedPlan): Promise<void> {
  const { tenant, namespace, topic, serviceUrl, manual, overwrite, abandonTransactions, cutOver } = options;
  const fromServiceUrl = options.fromServiceUrl ?? record.sourceServiceUrl;
  const plan = { tenant, namespace, topic, fromServiceUrl, serviceUrl, manual, overwrite, abandonTransactions, cutOver };
  return record.update('source', '', (part) => ({ ...part, plans: [...without(part.plans, new Selection(options)), plan] }));
}

/** The selection is migrated, or its migration is aborted. */
export function endPlan(record: MigrationRecord, selection: Selection): Promise<void> {
  return record.update('source', '', (part) => ({ ...part, plans: without(part.plans, selection) }));
}

/** Ends the plan of a migrated selection. `resumed` has the options that the run has inherited. */
export async function finishPlan(record: MigrationRecord, options: RecordedPlan, resumed: RecordedPlan): Promise<void> {
  const selection = new Selection(options);
  const { tenant, namespace, topic, manual } = { ...resumed, manual: options.manual };
  if (!new Selection(resumed).isEverything) await record.set('source', '', { repeated: { tenant, namespace, topic, manual } });
  const { plans = [] } = await record.refresh('source');
  // A following run can finish a cut-over that was killed, and its operator will still repeat that.
  if (options.cutOver || !plans.some((plan) => plan.cutOver && new Selection(plan).overlaps(selection))) await endPlan(record, selection);
}

/** Whether an earlier run has found this tenant, namespace or topic on the source. */
export function wasFound(record: MigrationRecord, name: string): boolean {
  const isNamed = ({ tenant = [], namespace = [], topic = [] }: RecordedPlan): boolean =>
    [...tenant, ...namespace, ...topic.map(wholeName)].includes(name);
  const { plans = [], repeated = {} } = record.get('source');
  return [...plans, repeated].some(isNamed) || (['tenant', 'namespace', 'topic'] as const).some((kind) => record.get(kind, name).applied);
}

function unionOf(plans: readonly RecordedPlan[]): SelectionOptions {
  if (plans.some((plan) => new Selection(plan).isEverything)) return {};
  const lists = selectionFields.map((field) => [field, [...new Set(plans.flatMap((plan) => plan[field] ?? []))]] as const);
  return Object.fromEntries(lists.filter(([, names]) => names.length > 0));
}

function without(plans: readonly RecordedPlan[] = [], selection: Selection): RecordedPlan[] {
  return plans.flatMap((plan) => {
    if (selection.covers(new Selection(plan))) return [];
    const rest = selectionFields.map((field) => [field, plan[field]?.filter((name) => !selection.covers(new Selection({ [field]: [name] })))]);
    return { ...plan, ...Object.fromEntries(rest) };
  });
}
