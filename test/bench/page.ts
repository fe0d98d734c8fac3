import type { Report } from './section.js';

export const plotFile = (section: string): string => `pictures/benchmark-${section}.svg`;

function tableMarkdown([header = [], ...rows]: Report['table']): string {
  return [header, header.map(() => '---'), ...rows].map((cells) => `|${cells.join('|')}|\n`).join('');
}

export function markdownOf(section: string, { caption, table, plot }: Report): string {
  const image = plot === undefined ? '' : `\n![Latency by percentile](${plotFile(section)})\n`;
  return `${caption}:\n\n${tableMarkdown(table)}${image}`;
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
const summaryColumns = ['Daybook', 'Pulsar', ratioTitle, 'Kafka, flush', 'Kafka, no flush'];
const summaryParts = { 'java-standalone': 'Standalone', 'java-cluster': 'Three replicas' };
const summaryWorkloads = ['Unbatched 1 KiB', 'Batched 1 KiB', 'Publish at 2,000/s'];

/** The README's table: the first row of some workloads in the page's `java` tables. Undefined until both compare Daybook with Pulsar. */
export function summaryOf(page: string): string | undefined {
  const table = [['Workload', ...summaryColumns]];
  for (const [section, title] of Object.entries(summaryParts)) {
    const lines = split(page, section)[1].match(/(?<=^\|).*(?=\|$)/gm) ?? [];
    const [header = [], , ...rows] = lines.map((line) => line.split('|'));
    if (!header.includes(ratioTitle)) return undefined;
    table.push([`**${title}**`, ...summaryColumns.map(() => '')]);
    for (const row of rows.filter(([name = '']) => summaryWorkloads.includes(name))) {
      const [name, unit = ''] = row;
      const isRate = unit === 'Messages/s';
      const cells = summaryColumns.map((column) => {
        const cell = row[header.indexOf(column)] ?? '';
        if (column !== ratioTitle) return cell === '' ? '' : cell + (isRate ? '/s' : ` ${unit.replace(/.*, /, '')}`);
        return (isRate ? Number(cell) < 1 : Number(cell) > 1) ? `**${cell}** (worse)` : cell;
      });
      table.push([[name, ...unit.split(', ').slice(0, -1)].join(', '), ...cells]);
    }
  }
  return tableMarkdown(table);
}
