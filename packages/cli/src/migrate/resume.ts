import type { MigrationRecord, RecordedPlan } from './record.js';
import { Selection, type SelectionOptions } from './selection.js';

const selectionFields = ['tenant', 'namespace', 'topic'] as const;

/** The options that an unfinished plan adds to those that were given. */
export function resumedOptions(record: MigrationRecord, given: RecordedPlan): RecordedPlan {
  const { plans: all = [] } = record.get('source');
  const asked = new Selection(given);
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
