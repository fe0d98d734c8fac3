import { Command, InvalidArgumentError, Option } from 'commander';
import { withConnection } from '../connection/connection.ts';
import { property, wholeNumber } from '../terminal/option-values.ts';
import type { ConsumeBenchOptions, EndToEndBenchOptions, LedgerBenchOptions, ProduceBenchOptions } from './bench/bench-options.ts';

export function command(): Command {
  const bench = new Command('bench')
    .description('Measure a running broker or cluster (produce, consume, e2e), or the ledger client alone (ledger).')
    .addHelpText(
      'after',
      `
The load generator writes raw WebSocket frames to keep its overhead low. Results exclude the warm-up.
Compare only alternating runs on one machine: background load can shift results by a third.

Examples:
  daybook bench produce --size 1024 --outstanding 1000 --seconds 10
  daybook bench consume --messages 60000
  daybook bench consume --type Key_Shared --consumers 10 --keys 10000
  daybook bench e2e --rate 2000 --pids $(pgrep -f 'daybook.js standalone')
  daybook bench produce --cluster ./cluster --json
  daybook bench ledger --size 100 --outstanding 1`,
    );
  bench.addCommand(produceCommand());
  bench.addCommand(consumeCommand());
  bench.addCommand(endToEndCommand());
  bench.addCommand(ledgerCommand());
  return bench;
}

function withLoad(command: Command): Command {
  return command
    .option('--size <bytes>', 'payload size of a message or entry', wholeNumber(1, 5 * 1024 * 1024), 1024)
    .option('--seconds <count>', 'measurement duration', wholeNumber(1, 86_400), 10)
    .option('--warm-up <seconds>', 'warm-up duration', wholeNumber(0, 3_600), 3)
    .option('--json', 'print the results as JSON on the last line')
    .option('--pids <list>', 'also measure the CPU time of these processes, comma-separated', pids);
}

function withBroker(command: Command): Command {
  return withLoad(withConnection(command))
    .argument('[topic]', 'default: a temporary topic')
    .option('--cluster <folder>', "also measure the CPU time of the 'daybook cluster' in this directory");
}

function pids(text: string): number[] {
  const list = text.split(/[\s,]+/).filter((part) => part !== '');
  if (list.length === 0 || list.some((part) => !/^\d+$/.test(part))) throw new InvalidArgumentError('Expected comma-separated process IDs.');
  return list.map(Number);
}

function produceCommand(): Command {
  return withBroker(new Command('produce'))
    .description('Measure publish throughput with a fixed number of messages in flight.')
    .option('--outstanding <count>', 'messages in flight per socket', wholeNumber(1, 1_000_000), 1_000)
    .option('--sockets <count>', 'producers', wholeNumber(1, 10_000), 1)
    .option('--batch <count>', 'messages per frame; more than one is a Daybook extension', wholeNumber(1, 5_000), 1)
    .action(async (topic: string | undefined, options: ProduceBenchOptions) => {
      const { benchProduce } = await import('./bench/bench-produce.ts');
      await benchProduce(topic, options);
    });
}

function consumeCommand(): Command {
  return withBroker(new Command('consume'))
    .description('Measure how fast consumers drain and acknowledge a backlog. Fills the topic first; --seconds and --warm-up do not apply.')
    .option('--messages <count>', 'size of the backlog', wholeNumber(10), 60_000)
    .option('--queue <count>', 'receiverQueueSize', wholeNumber(1, 1_000), 1_000)
    .addOption(new Option('--type <type>', 'subscription type').choices(['Exclusive', 'Failover', 'Shared', 'Key_Shared']).default('Exclusive'))
    .option('--consumers <count>', 'number of consumers', wholeNumber(1, 1_000), 1)
    .option('--keys <count>', 'number of distinct message keys', wholeNumber(0, 1_000_000), 0)
    .action(async (topic: string | undefined, options: ConsumeBenchOptions) => {
      const { benchConsume } = await import('./bench/bench-consume.ts');
      await benchConsume(topic, options);
    });
}

function endToEndCommand(): Command {
  return withBroker(new Command('e2e'))
    .description('Measure publish and end-to-end latency at a steady rate.')
    .option('--rate <count>', 'messages per second', wholeNumber(1, 1_000_000), 2_000)
    .action(async (topic: string | undefined, options: EndToEndBenchOptions) => {
      const { benchEndToEnd } = await import('./bench/bench-e2e.ts');
      await benchEndToEnd(topic, options);
    });
}

function ledgerCommand(): Command {
  return withLoad(new Command('ledger'))
    .description('Measure ledger appends without a broker. Starts a temporary ZooKeeper and bookies unless --metadata is given.')
    .option('--metadata <url>', 'use this cluster, zk://HOST:PORT/PATH')
    .option('--bookies <count>', 'number of bookies to start', wholeNumber(1, 32), 3)
    .option('-e, --ensemble <count>', 'ensemble size: bookies that entries are striped across', wholeNumber(1, 32), 3)
    .option('-w, --write-quorum <count>', 'replicas of each entry', wholeNumber(1, 32), 3)
    .option('-a, --ack-quorum <count>', 'durable replicas required to acknowledge an entry', wholeNumber(1, 32), 2)
    .option('--outstanding <count>', 'entries in flight', wholeNumber(1, 1_000_000), 1_000)
    .option('--set <name=value>', 'bookie setting (repeatable)', property, {})
    .action(async (options: LedgerBenchOptions) => {
      const { benchLedger } = await import('./bench/bench-ledger.ts');
      await benchLedger(options);
    });
}
