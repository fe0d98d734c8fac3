import { setTimeout as sleep } from 'node:timers/promises';
import type { ErasureStatus } from '@daybook/broker';
import { ClientError } from '@daybook/client';
import { Command } from 'commander';
import { exitCodes } from '../../common/exit.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { type OutputOptions, ProgressLine, printResult, tableText } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';

interface Options extends ConnectionOptions, OutputOptions {
  status?: true;
}

const path = '/admin/v2/bookies/erasure';
/** How long the command keeps asking for progress while no broker responds. */
const outageMaxMs = 60_000;

export function eraseCommand(): Command {
  return withJson(withConnection(new Command('erase')))
    .description("Remove deleted, truncated and expired messages from all bookies' disks and the offload store now, and confirm that.")
    .option('--status', 'follow the latest erasure instead of starting one')
    .addHelpText(
      'after',
      '\nIt deletes no message that a subscription or a retention keeps. It exits with 0 only if every part has confirmed,\nand no compacted topic keeps a value that a tombstone has deleted.\nThe cluster continues if this command is interrupted.',
    )
    .action(erase);
}

async function erase(options: Options): Promise<void> {
  const { admin } = clientOf(options);
  const progress = new ProgressLine(() => performance.now());
  let status = (await admin.call(options.status ? 'GET' : 'POST', path)) as ErasureStatus;
  for (let heardMs = performance.now(), pauseMs = 100; status.state === 'running'; pauseMs = Math.min(1000, pauseMs + 10)) {
    const running = status.parts.filter(({ state }) => state === 'running');
    progress.tell(`waiting for ${running[0]?.name} (${running[0]?.detail})${running.length > 1 ? ` and ${running.length - 1} more` : ''}`);
    await sleep(pauseMs);
    try {
      status = (await admin.call('GET', path)) as ErasureStatus;
      heardMs = performance.now();
    } catch (error) {
      if (!(error instanceof ClientError) || (error.status ?? 503) < 500 || performance.now() - heardMs > outageMaxMs) throw error;
    }
  }
  progress.end();
  printResult(options, status, statusText);
  if (status.state !== 'confirmed') process.exitCode = exitCodes.failed;
}

function statusText({ state, startedAtMs, parts }: ErasureStatus): string {
  if (startedAtMs === undefined) return 'no erasure has been requested';
  const rows = parts.map(({ name, state, detail = '' }) => ({ part: name, state, detail }));
  const failed = parts.filter((part) => part.state !== 'confirmed').map(({ name }) => name);
  const verdict =
    state === 'confirmed' ? `erased: all that was deleted before ${new Date(startedAtMs).toISOString()}` : `not confirmed by ${failed.join(', ')}`;
  return `${tableText(rows, '')}\n${verdict}`;
}
