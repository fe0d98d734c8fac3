import type { TopicName } from '@daybook/proto';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';

/** Begins the name of a cursor property, whose value rises with the order of first use. Persisted. */
const prefix = `${'daybook.letterTopic' satisfies CursorProperty}:`;
/** docs/reference/dead-letters.md states it. */
const topicsMax = 16;

/** The full names of the dead-letter topics that a subscription has used, the newest first. Releases before 0.8.0 noted none. */
export function letterTopicsOf({ properties }: Pick<Cursor, 'properties'>): string[] {
  const noted = [...properties].filter(([name]) => name.startsWith(prefix));
  return noted.sort(([, one], [, other]) => Number(other - one)).map(([name]) => name.slice(prefix.length));
}

export function noteLetterTopic(cursor: Cursor, { full, domain }: TopicName): void {
  if (domain !== 'persistent' || cursor.properties.has(prefix + full)) return;
  const known = letterTopicsOf(cursor);
  const properties = new Map(cursor.properties).set(prefix + full, (cursor.properties.get(prefix + known[0]) ?? 0n) + 1n);
  for (const oldest of known.slice(topicsMax - 1)) properties.delete(prefix + oldest);
  cursor.setProperties(properties);
}
