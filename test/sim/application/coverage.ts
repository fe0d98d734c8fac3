import { kindNamed, kinds } from './kinds.ts';
import { type Program, type Step, shapes, suits } from './program.ts';

/* A combination is a feature, an event that begins after it on the same topic, and that topic's shape. */

/** The limits of a short report. */
const featuresMax = 12;
const eventsMax = 5;

export function combinationsIn(program: Program): string[] {
  const found = new Set<string>();
  const roleOf = ({ kind }: Step): string => kindNamed(kind).role;
  for (const [index, feature] of program.steps.entries()) {
    const { tenant = 'acme', variant } = feature.args;
    if (roleOf(feature) !== 'feature') continue;
    for (const event of program.steps.slice(index + 1))
      if (roleOf(event) === 'event' && (event.args.tenant ?? tenant) === tenant)
        found.add(textOf(labelOf(feature.kind, variant), event.kind, program.shapes[tenant]));
  }
  return [...found];
}

/** The lines that say which combinations a run has never reached. */
export function coverageReport(reached: ReadonlySet<string>, isWhole: boolean): string[] {
  const lines: string[] = [];
  const cut = (list: string[], max: number): string[] =>
    isWhole || list.length <= max ? list : [...list.slice(0, max), `and ${list.length - max} more`];
  let count = 0;
  let missedCount = 0;
  for (const feature of kinds.filter(({ role }) => role === 'feature'))
    for (const label of (feature.variants ?? [undefined]).map((variant) => labelOf(feature.name, variant))) {
      const missed = kinds
        .filter(({ role }) => role === 'event')
        .flatMap((event) => {
          const possible = shapes.filter((shape) => suits(feature, shape) && suits(event, shape));
          const left = possible.filter((shape) => !reached.has(textOf(label, event.name, shape)));
          count += possible.length;
          missedCount += left.length;
          return left.length === 0 ? [] : [left.length === possible.length ? event.name : `${event.name} (${left.join(', ')})`];
        });
      if (missed.length > 0) lines.push(`${label}: ${cut(missed, eventsMax).join(', ')}`);
    }
  const head = `${count - missedCount} of ${count} combinations of feature, event and topic shape were reached.`;
  return [
    missedCount === 0 ? head : `${head} These were not${isWhole ? '' : ' (--coverage lists all)'}:`,
    ...cut(lines, featuresMax).map((line) => `  ${line}`),
  ];
}

function labelOf(kind: string, variant: string | undefined): string {
  return variant === undefined ? kind : `${kind} ${variant}`;
}

function textOf(feature: string, event: string, shape: string): string {
  return `${feature} + ${event} + ${shape}`;
}
