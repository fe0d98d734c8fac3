import { setTimeout as sleep } from 'node:timers/promises';
import type { RedriveStatus } from '@daybook/broker';
import { ClientError } from '@daybook/client';
import { Command } from 'commander';
import { exitCodes } from '../../common/exit.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { type OutputOptions, ProgressLine, printResult, tableText } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';
import { topic } from './calls.ts';

interface Options extends ConnectionOptions, OutputOptions {
  subscription?: string;
  allowOtherTenants?: true;
  wait?: boolean;
  count?: number;
}

interface ScannedLetter {
  readonly messageId: string;
  readonly publishTime: string;
  readonly properties: Readonly<Record<string, string>>;
}

/** How long the command keeps asking for progress while no broker serves the topic. */
const outageMaxMs = 60_000;

export function deadLettersCommand(): Command {
  const parent = new Command('dead-letters').description('Inspect and redrive dead letters.');
  const add = (name: string, description: string): Command =>
    withJson(withConnection(parent.command(name)))
      .description(description)
      .argument('<topic>', 'the dead-letter topic, by default TOPIC-SUBSCRIPTION-DLQ');
  add('status', 'show the number of pending dead letters and the last redrive').action(async (name: string, options: Options) =>
    printResult(options, await request('GET', name, options), statusText),
  );
  add('list', 'show the newest stored dead letters and why they failed, including those that are no longer pending')
    .option('-n, --count <number>', 'how many, at most 1000', wholeNumber(1, 1000), 20)
    .action(list);
  add('redrive', 'move pending dead letters back to their original topics')
    .option('-s, --subscription <name>', 'move the backlog of this subscription of the dead-letter topic instead')
    .option('--allow-other-tenants', 'superusers only: also move letters that name a topic of another tenant, which their producer may have forged')
    .option('--no-wait', 'start the redrive and exit')
    .addHelpText('after', '\nThe broker continues if this command is interrupted. Only the subscription that failed receives the messages again.')
    .action(redrive);
  add('cancel', 'stop a running redrive').action(async (name: string, options: Options) =>
    printResult(options, await request('DELETE', name, options), statusText),
  );
  return parent;
}

async function request(method: string, name: string, options: Options, body?: object): Promise<RedriveStatus> {
  return (await clientOf(options).admin.call(method, `/admin/v2/${topic(name)}/redrive`, body)) as RedriveStatus;
}

async function list(name: string, options: Options): Promise<void> {
  const body = { direction: 'backward', count: options.count };
  const { messages } = (await clientOf(options).admin.call('POST', `/admin/v2/${topic(name)}/scan`, body)) as { messages: ScannedLetter[] };
  const rows = messages.map(({ messageId, publishTime, properties }) => ({
    id: messageId,
    time: publishTime,
    subscription: properties.REAL_SUBSCRIPTION,
    failedId: properties.FAILED_MESSAGE_ID ?? properties.ORIGIN_MESSAGE_ID,
    reason: properties.FAILURE_REASON,
  }));
  printResult(options, rows, (all) => tableText(all, 'no dead letters'));
}

async function redrive(name: string, options: Options): Promise<void> {
  const progress = new ProgressLine(() => performance.now());
  let state = await request('POST', name, options, { subscription: options.subscription, allowOtherTenants: options.allowOtherTenants });
  for (let heardMs = performance.now(); options.wait !== false && state.status === 'RUNNING';) {
    await sleep(250);
    try {
      state = await request('GET', name, options);
      heardMs = performance.now();
    } catch (error) {
      if (!(error instanceof ClientError) || (error.status ?? 503) < 500 || performance.now() - heardMs > outageMaxMs) throw error;
    }
    if (state.status === 'RUNNING') progress.tell(statusText(state));
  }
  progress.end();
  printResult(options, state, statusText);
  if (state.status === 'CANCELLED' || state.skipped > 0) process.exitCode = exitCodes.failed;
}

function statusText({ status, moved, skipped, pending, lastError }: RedriveStatus): string {
  if (status === 'NOT_RUN') return `${pending} pending`;
  const state = status === 'SUCCESS' ? 'finished' : status.toLowerCase();
  return `${pending} pending; redrive ${state}: ${moved} moved, ${skipped} skipped${lastError === '' ? '' : ` (${lastError})`}`;
}
