import { distance } from 'fastest-levenshtein';

/** The names within `distanceMax` typing errors of `word`, nearest first. Case does not count. */
export function similarNames(word: string, names: readonly string[], distanceMax: (name: string) => number): string[] {
  return names
    .filter((name) => Math.abs(word.length - name.length) <= distanceMax(name))
    .map((name) => ({ name, errors: typingErrors(word.toLowerCase(), name.toLowerCase()) }))
    .filter(({ name, errors }) => errors <= distanceMax(name))
    .sort((a, b) => a.errors - b.errors)
    .map(({ name }) => name);
}

/** Two swapped letters are two edits, but one typing error. */
function typingErrors(a: string, b: string): number {
  const edits = distance(a, b);
  return edits === 2 && [...a].sort().join() === [...b].sort().join() ? 1 : edits;
}
