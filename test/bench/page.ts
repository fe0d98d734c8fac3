import type { Report } from './section.js';

export const plotFile = (section: string): string => `pictures/benchmark-${section}.svg`;

export function markdownOf(section: string, { caption, table: [header = [], ...rows], plot }: Report): string {
  const lines = [header, header.map(() => '---'), ...rows].map((cells) => `|${cells.join('|')}|`);
  const image = plot === undefined ? '' : `\n![Latency by percentile](${plotFile(section)})\n`;
  return `${caption}:\n\n${lines.join('\n')}\n${image}`;
}

/** Replaces what is between the section's markers. */
export function withSection(page: string, section: string, markdown: string): string {
  const opening = `<!--bench:${section}-->\n`;
  const start = page.indexOf(opening);
  const end = page.indexOf('<!--/bench-->', start);
  if (start < 0 || end < 0) throw new Error(`the page has no markers for the section ${section}`);
  return `${page.slice(0, start)}${opening}\n${markdown}\n${page.slice(end)}`;
}
