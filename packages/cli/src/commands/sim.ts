import { Command, Option } from 'commander';
import { wholeNumber } from '../terminal/option-values.ts';
import type { SimulatorOptions } from './run-simulator.ts';

export const simulatorWorlds = ['ledger', 'cluster', 'bookie', 'application', 'tiny'] as const;

export function command(): Command {
  return new Command('sim')
    .description('Run deterministic fault-injection simulations and check that no acknowledged data is lost. Uses no disk or network.')
    .addOption(new Option('--world <name>', 'scenario to simulate').choices([...simulatorWorlds]).default('ledger'))
    .option('--seed <number>', 'run a single seed', wholeNumber(0))
    .option('--seeds <count>', 'number of seeds (default 100); for the tiny world, the maximum number of runs', wholeNumber(1))
    .option('--from <number>', 'first seed (default 1)', wholeNumber(0))
    .option('--seconds <count>', 'run for this duration', wholeNumber(1))
    .option('--jobs <count>', 'parallel processes (default 1)', wholeNumber(1, 1_000))
    .option('--program <json>', 'run the program that a failure of the application world has printed')
    .option('--coverage', 'list every combination that the application world did not reach')
    .option('--trace', 'print the log of every node')
    .addHelpText(
      'after',
      `
Worlds:
  ledger       bookies, and clients that write, close, read and recover each other's ledgers; two brokers that take a log from each other
  cluster      the same with auditors, replication workers and an operator; whole disks are lost, bookies drained, ledgers deleted, garbage collected
  bookie       two runs of a single bookie against a model: full and failing disks, garbage collection, compaction
  application  producers, consumers and readers of the client library on two or three brokers, checked against the manual
  tiny         a ledger with very few entries and clients: every order of every message, as far as --seconds allow (default 60)

Real bookie and client code runs on simulated time, randomness, disks, network and metadata. Faults include power loss,
crashes, pauses, full or failing disks, bit flips, and delayed, lost or duplicated messages. Once the faults stop, all work
must complete. A failing seed prints the violation, the last events and a replay command, and the exit code is 1.

Examples:
  daybook sim --seed 7                            one short run
  daybook sim --seed 7 --world cluster --trace    with timestamped node logs
  daybook sim --world bookie --seeds 1000 --jobs 2
  daybook sim --world application --seeds 50      also lists the known failures that it met, which do not fail the run
  daybook sim --world tiny --seconds 30`,
    )
    .action(async (options: SimulatorOptions) => {
      const { runSimulator } = await import('./run-simulator.ts');
      await runSimulator(options);
    });
}
