import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { exitCodes } from '../../common/exit.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { bytesText, type OutputOptions, ProgressLine, printResult } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';
import { topic } from './calls.ts';

interface Options extends ConnectionOptions, OutputOptions {
  sizeThreshold?: string;
  wait?: boolean;
}

const statusWords = { NOT_RUN: 'not run since the topic was loaded', RUNNING: 'running', SUCCESS: 'finished', ERROR: 'failed' } as const;

interface Status {
  readonly status: keyof typeof statusWords;
  readonly lastError: string;
  readonly bookieBytes?: number;
  readonly offloadedBytes?: number;
  readonly pendingBytes?: number;
}

export function addOffloadCommands(topics: Command): void {
  const add = (name: string, description: string): Command =>
    withJson(withConnection(topics.command(name)))
      .description(description)
      .argument('<topic>');
  add('offload', "move a topic's messages to tiered storage")
    .option('-s, --size-threshold <size>', 'keep the newest ledgers that fit in this size on the bookies, such as 500M or 10G', '0')
    .option('--no-wait', 'start offloading and exit')
    .action(offload);
  add('offload-status', 'show the progress of offloading and the bytes in each tier').action(async (name: string, options: Options) =>
    printResult(options, await statusOf(name, options), statusText),
  );
}

async function statusOf(name: string, options: Options): Promise<Status> {
  return (await clientOf(options).admin.call('GET', `/admin/v2/${topic(name)}/offload`)) as Status;
}

async function offload(name: string, options: Options): Promise<void> {
  const path = `/admin/v2/${topic(name)}/offload?keepBytes=${bytesOf(options.sizeThreshold ?? '0')}`;
  await clientOf(options).admin.call('PUT', path, { ledgerId: Number.MAX_SAFE_INTEGER, entryId: 0 });
  const progress = new ProgressLine(() => performance.now());
  let state = await statusOf(name, options);
  while (options.wait !== false && state.status === 'RUNNING') {
    progress.tell(statusText(state));
    await sleep(250);
    state = await statusOf(name, options);
  }
  progress.end();
  printResult(options, state, statusText);
  // The broker retries accepted work, so the result must not depend on how soon its first attempt fails.
  if (options.wait === false && (state.pendingBytes ?? 0) > 0) return;
  // NOT_RUN: the topic has changed its owner, which ends a request.
  if (state.status === 'ERROR' || state.status === 'NOT_RUN') process.exitCode = exitCodes.failed;
}

function bytesOf(size: string): number {
  const [, digits, unit = ''] = /^(\d+(?:\.\d+)?)(?:([KMGT])I?)?B?$/.exec(size.toUpperCase()) ?? [];
  const bytes = Math.floor(Number(digits) * 1024 ** ' KMGT'.indexOf(unit));
  if (!Number.isSafeInteger(bytes)) throw cliErrors.USAGE(`"${size}" is not a size: expected bytes, or a number with K, M, G or T`);
  return bytes;
}

function statusText({ status, lastError, bookieBytes = 0, offloadedBytes = 0, pendingBytes = 0 }: Status): string {
  const tiers = `${bytesText(offloadedBytes)} offloaded, ${bytesText(bookieBytes)} on bookies, ${bytesText(pendingBytes)} to upload`;
  return `offload ${statusWords[status]}: ${tiers}${lastError === '' ? '' : ` (${lastError})`}`;
}
