import type { AdminCalls } from '@daybook/client';
import { Command, Option } from 'commander';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { type OutputOptions, printResult, tableText } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';

const listPath = 'persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/jobs';
const states = ['running', 'retrying', 'waiting', 'delayed'] as const;

const unchanged: Readonly<Record<string, string>> = { finished: 'the job had already finished', cancelled: 'the job was already cancelled' };

interface Options extends ConnectionOptions, OutputOptions {
  state?: string;
  count: number;
}

export function jobsCommand(): Command {
  const parent = new Command('jobs').description("Inspect and cancel a subscription's jobs.");
  const add = (name: string, description: string): Command =>
    withJson(withConnection(parent.command(name)))
      .description(description)
      .argument('<topic>')
      .argument('<subscription>');
  add('list', 'count the jobs in each state, and show the first ones with their failures')
    .addOption(new Option('--state <state>', 'show only jobs in this state').choices(states))
    .option('-n, --count <number>', 'how many, at most 1000', wholeNumber(0, 1000), 20)
    .action(async (topic: string, subscription: string, options: Options) => {
      const { state, count } = options;
      printResult(options, await clientOf(options).admin.get(listPath, { topic, subscription, count, ...(state && { state }) }), listText);
    });
  add('cancel', 'cancel a job, and say which state it had')
    .argument('<id>', 'the message id of the job')
    .action(async (topic: string, subscription: string, id: string, options: Options) => {
      const state = await clientOf(options).cancel(topic, subscription, id);
      printResult(options, { state }, () => unchanged[state] ?? `cancelled a ${state} job`);
    });
  return parent;
}

function listText({ counts, lowerBounds, jobs }: AdminCalls['GET'][typeof listPath]['answer']): string {
  const summary = states.map((state) => `${lowerBounds.includes(state) ? 'at least ' : ''}${counts[state]} ${state}`).join(', ');
  const rows = jobs.map(({ id, state, key, failures, time, consumer, reason }) => ({ id, state, key, failures, time, consumer, reason }));
  return rows.length === 0 ? summary : `${summary}\n\n${tableText(rows, '')}`;
}
