/** Prose. The site would take `<` for the start of a tag, except in a code span. */
export const prose = (text: string): string =>
  text
    .replaceAll(/`[^`]*`|</g, (match) => (match === '<' ? '&lt;' : match))
    .replaceAll(/\s+/g, ' ')
    .trim();

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map((cell) => prose(cell).replaceAll('|', '\\|')).join(' | ')} |\n`;
  return `${line(head)}${'|---'.repeat(head.length)}|\n${rows.map(line).join('')}`;
}
