import type { ConfigKey } from '@daybook/runtime';
import { table } from './markdown.ts';

interface Use {
  readonly role: string;
  readonly key: ConfigKey;
}

/** Each setting once, in the section of the servers that have it. */
export function settingsTables(keysByRole: Readonly<Record<string, readonly ConfigKey[]>>): string {
  const uses = Object.entries(keysByRole).flatMap(([role, keys]) => keys.map((key): Use => ({ role, key })));
  const settings = Map.groupBy(uses, ({ key }) => key.name).values();
  const sections = Map.groupBy(settings, sectionOf);
  return Array.from(
    sections,
    ([title, rows]) => `## ${title}\n\n${table(['Key', 'Roles', 'Unit or type', 'Default', 'Description'], rows.map(rowOf))}`,
  ).join('\n');
}

function sectionOf(uses: readonly Use[]): string {
  const [role = 'standalone', ...others] = uses.map(({ role }) => role).filter((role) => role !== 'standalone');
  return others.length > 0 ? 'Settings of several servers' : `${role.charAt(0).toUpperCase()}${role.slice(1)} settings`;
}

const rolesOf = (uses: readonly Use[]): string => uses.map(({ role }) => role).join(', ');

function rowOf(uses: readonly Use[]): string[] {
  /** Names the roles only if they differ. */
  const cell = (textOf: (key: ConfigKey) => string, separator: string): string => {
    const texts = Map.groupBy(uses, ({ key }) => textOf(key));
    return Array.from(texts, ([text, some]) => (texts.size === 1 ? text : `*${rolesOf(some)}:* ${text || 'not set'}`)).join(separator);
  };
  const { key } = uses[0] as Use;
  return [`\`${key.name}\``, rolesOf(uses), unitText(key), cell(defaultText, '; '), cell((one) => one.meaning.trim() + limitsText(one), ' ')];
}

/** The unit is in the name; a few old names of Pulsar and BookKeeper spell it differently. */
const units: readonly (readonly [RegExp, string])[] = [
  [/(Ms|MSec|Millis|Milliseconds)(Min|Max)?$/, 'milliseconds'],
  [/(Seconds|Sec)(Min|Max)?$/, 'seconds'],
  [/Minutes(Min|Max)?$/, 'minutes'],
  [/Hours(Min|Max)?$/, 'hours'],
  [/(SizeMB|InMB|MB)$/, 'MiB'],
  [/Bytes(PerSecond)?(Min|Max)?$/, 'bytes'],
  [/Percent(age)?(Min|Max)?$/, 'percent'],
];

function unitText(key: ConfigKey): string {
  const unit = key.parse === 'number' ? units.find(([pattern]) => pattern.test(key.name))?.[1] : undefined;
  return unit ?? key.type;
}

function defaultText(key: ConfigKey): string {
  if (key.isRequired) return '(required)';
  return key.default === undefined ? '' : `\`${JSON.stringify(key.default)}\``;
}

/** Numbers say their range; other limits are in the type. */
function limitsText(key: ConfigKey): string {
  const range = key.parse === 'number' ? key.allowed.replace(/^a (whole )?number/, '').trim() : '';
  return range === '' ? '' : ` (${range})`;
}
