import type { Report } from './section.ts';

function tableMarkdown([header = [], ...rows]: Report['table']): string {
  return [header, header.map(() => '---'), ...rows].map((cells) => `|${cells.join('|')}|\n`).join('');
}

export function markdownOf({ caption, table }: Report): string {
  return `${caption}:\n\n${tableMarkdown(table)}`;
}

/** The sections that have a table in the page, in its order. */
export function sectionsIn(page: string): string[] {
  return page.match(/(?<=^<!--bench:).*(?=-->$)/gm) ?? [];
}

/** The text before, between and after the section's markers. */
function split(page: string, section: string): [string, string, string] {
  const opening = `<!--bench:${section}-->\n`;
  const start = page.indexOf(opening);
  const end = page.indexOf('<!--/bench-->', start);
  if (start < 0 || end < 0) throw new Error(`the page has no markers for the section ${section}`);
  return [page.slice(0, start + opening.length), page.slice(start + opening.length, end), page.slice(end)];
}

/** Replaces what is between the section's markers. */
export function withSection(page: string, section: string, markdown: string): string {
  const [before, , after] = split(page, section);
  return `${before}\n${markdown}\n${after}`;
}

export const ratioTitle = 'Daybook ÷ Pulsar';

function rowsOf(page: string, section: string): string[][] {
  return (split(page, section)[1].match(/(?<=^\|).*(?=\|$)/gm) ?? []).map((line) => line.split('|')).toSpliced(1, 1);
}

/** The README's table: the servers' CPU in the page's tables `production` and `live`. Undefined until both have their peer. */
export function summaryOf(page: string): string | undefined {
  const [header = [], ...production] = rowsOf(page, 'production');
  const [liveHeader = [], ...live] = rowsOf(page, 'live');
  if (!header.includes(ratioTitle) || liveHeader[2] !== 'Centrifugo') return undefined;
  const marked = (ratio = ''): string => (Number(ratio) > 1 ? `**${ratio}** (worse)` : ratio);
  const table = [
    ['Server CPU, µs', 'Daybook', 'Peer', 'Ratio'],
    ['**Production cluster, per message, against Pulsar**', '', '', ''],
  ];
  let workload = '';
  for (const [name, figure, ours = '', theirs = '', ratio] of production) {
    workload = name || workload;
    if (figure === 'Server µs each') table.push([workload, ours, theirs, marked(ratio)]);
  }
  table.push(['**Live application, against Centrifugo**', '', '', '']);
  for (const [name = '', ours = '', theirs = '', , ratio] of live)
    if (name.includes('µs')) table.push([name.replace(/[,:] µs/, ','), ours, theirs, marked(ratio)].map((cell) => cell.replace(/,$/, '')));
  return tableMarkdown(table);
}
