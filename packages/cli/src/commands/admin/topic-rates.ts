import { Command } from 'commander';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { bytesText, type OutputOptions, printResult, printWarning, tableText } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';
import { mergesPartitions, type PartitionOptions, withPartitionOptions } from './partition-options.ts';

/** The answer of `broker-stats/cluster/topics`: names, and a row for each topic; of one that is not loaded a row has less. */
interface TopicRows {
  readonly total: number;
  readonly silent?: readonly string[];
  readonly columns: readonly string[];
  readonly rows: readonly (readonly (string | number)[])[];
}

type TopicRow = Readonly<Record<string, string | number | undefined>>;

async function topicRows(options: ConnectionOptions & PartitionOptions, filter: string): Promise<TopicRow[]> {
  const answer = (await clientOf(options).admin.call(
    'GET',
    `/admin/v2/broker-stats/cluster/topics?filter=${encodeURIComponent(filter)}&mergePartitions=${mergesPartitions(options)}`,
  )) as TopicRows;
  if (answer.total > answer.rows.length) printWarning(`showing only ${answer.rows.length} of ${answer.total} topics`);
  if (answer.silent?.length) printWarning(`statistics are incomplete: no response from ${answer.silent.join(', ')}`);
  return answer.rows.map((row) => Object.fromEntries(answer.columns.map((column, place) => [column, row[place]])));
}

function rowsText(rows: readonly TopicRow[]): string {
  const number = (value: string | number | undefined) => (typeof value === 'number' ? value.toFixed(value < 10 ? 1 : 0) : undefined);
  const shown = rows.map(({ topic, msgRateIn, msgRateOut, msgBacklog, storageSize, producers, consumers }) => ({
    topic: String(topic).replace('persistent://', ''),
    'in/s': number(msgRateIn),
    'out/s': number(msgRateOut),
    backlog: msgBacklog,
    stored: typeof storageSize === 'number' ? bytesText(storageSize) : undefined,
    producers,
    consumers,
  }));
  return tableText(shown, 'no topics');
}

export function topicsTableCommand(): Command {
  return withJson(withConnection(withPartitionOptions(new Command('table'))))
    .description('list all topics with rates and backlogs (default)')
    .option('--filter <text>', 'only topics whose name contains this text', '')
    .action(async (options: ConnectionOptions & OutputOptions & { filter: string }) => {
      printResult(options, await topicRows(options, options.filter), rowsText);
    });
}

interface TopOptions extends ConnectionOptions, PartitionOptions {
  count: number;
  every: number;
  once?: boolean;
}

/** Until it is interrupted; on no terminal one table after the other. */
export function topCommand(): Command {
  return withConnection(withPartitionOptions(new Command('top')))
    .description('Show the busiest topics, refreshed continuously.')
    .option('-n, --count <topics>', 'number of topics', wholeNumber(1), 20)
    .option('--every <seconds>', 'refresh interval', wholeNumber(1), 2)
    .option('--once', 'print one table and exit')
    .action(async (options: TopOptions) => {
      for (;;) {
        const rows = await topicRows(options, '');
        const load = ({ msgRateIn = 0, msgRateOut = 0 }: TopicRow) => Number(msgRateIn) + Number(msgRateOut);
        const busiest = [...rows].sort((a, b) => load(b) - load(a)).slice(0, options.count);
        const sum = (column: string) => rows.reduce((total, row) => total + Number(row[column] ?? 0), 0);
        const head = `${rows.length} topics, ${sum('msgRateIn').toFixed(0)} messages/s in, ${sum('msgRateOut').toFixed(0)} out, backlog ${sum('msgBacklog')}`;
        process.stdout.write(`${process.stdout.isTTY && !options.once ? '\u001b[H\u001b[2J' : ''}${head}\n\n${rowsText(busiest)}\n`);
        if (options.once) return;
        await new Promise((resolve) => setTimeout(resolve, options.every * 1_000));
      }
    });
}
