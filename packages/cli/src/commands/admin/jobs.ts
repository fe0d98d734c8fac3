import type { AdminCalls } from '@daybook/client';
import { Command, Option } from 'commander';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { type OutputOptions, printResult, tableText } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';

const listPath = 'persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/jobs';
const states = ['running', 'retrying', 'waiting', 'delayed', 'dead', 'cancelled'] as const;
const payloadLengthMax = 40;

type JobList = AdminCalls['GET'][typeof listPath]['answer'];

const unchanged: Readonly<Record<string, string>> = { finished: 'the job had already finished', cancelled: 'the job was already cancelled' };

interface Options extends ConnectionOptions, OutputOptions {
  state?: string;
  search?: string;
  after?: string;
  count: number;
}

export function jobsCommand(): Command {
  const parent = new Command('jobs').description("Inspect and cancel a subscription's jobs.");
  const add = (name: string, description: string): Command =>
    withJson(withConnection(parent.command(name)))
      .description(description)
      .argument('<topic>')
      .argument('<subscription>');
  add('list', 'count the jobs in each state, and show the first ones with their payloads and failures')
    .addOption(new Option('--state <state>', 'show only jobs in this state, instead of the unfinished ones').choices(states))
    .option('--search <text>', 'show only jobs with this id, or with this text in their key, payload or reason')
    .option('--after <cursor>', 'continue an earlier list')
    .option('-n, --count <number>', 'how many, at most 1000', wholeNumber(0, 1000), 20)
    .action(async (topic: string, subscription: string, options: Options) => {
      printResult(options, await listJobs(topic, subscription, options), listText);
    });
  add('cancel', 'cancel a job, and say which state it had')
    .argument('<id>', 'the message id of the job')
    .action(async (topic: string, subscription: string, id: string, options: Options) => {
      const state = await clientOf(options).cancel(topic, subscription, id);
      printResult(options, { state }, () => unchanged[state] ?? `cancelled a ${state} job`);
    });
  return parent;
}

/** One request reads only a part of a long queue. */
async function listJobs(topic: string, subscription: string, options: Options): Promise<JobList> {
  const { state, search, count } = options;
  const { admin } = clientOf(options);
  const jobs: JobList['jobs'][number][] = [];
  for (let { after } = options; ;) {
    const query = { count: count - jobs.length, ...(state && { state }), ...(search && { search }), ...(after && { after }) };
    const page = await admin.get(listPath, { topic, subscription, ...query });
    jobs.push(...page.jobs);
    after = page.next;
    if (after === undefined || jobs.length >= count) return { ...page, jobs };
  }
}

function listText({ counts, lowerBounds, jobs, next }: JobList): string {
  const counted = states.filter((state) => counts[state] !== undefined);
  const summary = counted.map((state) => `${lowerBounds.includes(state) ? 'at least ' : ''}${counts[state]} ${state}`).join(', ');
  const rows = jobs.map((job) => {
    const { id, state, key, failures, time, consumer, reason } = job;
    return { id, state, key, failures, time, consumer, payload: payloadText(job), reason };
  });
  return [summary, tableText(rows, ''), next && `To continue, add --after ${next}`].filter(Boolean).join('\n\n');
}

function payloadText({ text, size }: JobList['jobs'][number]): string | undefined {
  if (text === undefined) return size === undefined ? undefined : `(${size} bytes)`;
  const characters = [...text];
  return characters.length > payloadLengthMax ? `${characters.slice(0, payloadLengthMax).join('')}…` : text;
}
