import type { Rebalancing } from '@daybook/metadata';
import { Command } from 'commander';
import { exitCodes } from '../../common/exit.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { bytesText, durationText, ProgressLine } from '../../terminal/output.ts';

interface RebalanceOptions extends ConnectionOptions {
  rate: number;
  stop?: boolean;
  wait?: boolean;
}

const rebalancePath = '/admin/v2/bookies/rebalance';

export function rebalanceCommand(): Command {
  return withConnection(new Command('rebalance'))
    .description('Spread closed ledgers evenly over the bookies, for example after adding some. Shows progress.')
    .option('--rate <bytes>', 'maximum bytes copied per second', wholeNumber(1_000), 20_000_000)
    .option('--stop', 'stop rebalancing; completed moves are kept')
    .option('--no-wait', 'start rebalancing and exit')
    .addHelpText('after', '\nAutorecovery continues if this command is interrupted. Run it again to follow progress.')
    .action(async (options: RebalanceOptions) => {
      const { admin } = clientOf(options);
      if (options.stop === true) {
        await admin.call('DELETE', rebalancePath);
        return;
      }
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
      process.stdout.write(
        state === 'done' ? `done: ${moved}\nOpen ledgers are not moved. Unloading a topic closes its ledger.\n` : 'it was stopped\n',
      );
      if (state !== 'done') process.exitCode = exitCodes.failed;
      return;
    }
    const left =
      bytesLeft === undefined
        ? 'waiting for the auditor to scan all ledgers'
        : `about ${bytesText(bytesLeft)} left, ${durationText((bytesLeft / bytesPerSecond) * 1_000)}`;
    progress.tell(`${moved}, ${left}`);
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
}
