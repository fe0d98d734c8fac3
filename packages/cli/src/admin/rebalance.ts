import type { Rebalancing } from '@daybook/metadata';
import { Command } from 'commander';
import { type ConnectionOptions, clientOf, withConnection } from '../connection.js';
import { exitCodes } from '../exit.js';
import { wholeNumber } from '../option-values.js';
import { bytesText, durationText, ProgressLine } from '../shell/output.js';

interface RebalanceOptions extends ConnectionOptions {
  rate: number;
  stop?: boolean;
  wait?: boolean;
}

const rebalancePath = '/admin/v2/bookies/rebalance';

export function rebalanceCommand(): Command {
  return withConnection(new Command('rebalance'))
    .description(
      'Move old ledgers from bookies that have much to those that have little, as after adding some. New ledgers need no help. Shows progress.',
    )
    .option('--rate <bytes>', 'copied a second at most', wholeNumber(1_000), 20_000_000)
    .option('--stop', 'end it; what was moved stays where it is')
    .option('--no-wait', 'begin it, and do not watch')
    .addHelpText('after', '\nInterrupted, the work goes on by itself (autorecovery does it); called again it goes on watching.')
    .action(async (options: RebalanceOptions) => {
      const { admin } = clientOf(options);
      if (options.stop === true) return void (await admin.call('DELETE', rebalancePath));
      const before = (await admin.call('GET', rebalancePath)) as RebalancingAnswer;
      if (before.state !== 'running' || before.bytesPerSecond !== options.rate)
        await admin.call('PUT', `${rebalancePath}?bytesPerSecond=${options.rate}`);
      if (options.wait !== false) await watchRebalancing(async () => (await admin.call('GET', rebalancePath)) as RebalancingAnswer);
    });
}

type RebalancingAnswer = Partial<Omit<Rebalancing, 'state'>> & { state: Rebalancing['state'] | 'none' };

async function watchRebalancing(read: () => Promise<RebalancingAnswer>): Promise<void> {
  const progress = new ProgressLine(() => performance.now());
  for (;;) {
    const { state, ledgersMoved = 0, bytesMoved = 0, bytesLeft, bytesPerSecond = 1 } = await read();
    const moved = `${ledgersMoved} ledgers moved (${bytesText(bytesMoved)})`;
    if (state !== 'running') {
      progress.end();
      process.stdout.write(state === 'done' ? `done: ${moved}\n` : 'it was stopped\n');
      if (state !== 'done') process.exitCode = exitCodes.failed;
      return;
    }
    const left =
      bytesLeft === undefined
        ? 'waiting for the auditor to look at all ledgers'
        : `about ${bytesText(bytesLeft)} left, ${durationText((bytesLeft / bytesPerSecond) * 1_000)}`;
    progress.tell(`${moved}, ${left}`);
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
}
