import { type Command, Option } from 'commander';

export interface PartitionOptions {
  partitions?: boolean;
  mergePartitions?: boolean;
  json?: boolean;
}

export function withPartitionOptions(command: Command): Command {
  return command
    .option('--partitions', 'list each partition separately (default in pipes and files)')
    .addOption(new Option('--merge-partitions', 'list a partitioned topic once (default on a terminal)').conflicts('partitions'));
}

/** Scripts rely on one row per partition, so only output that a person reads is merged by default. */
export function mergesPartitions(options: PartitionOptions, isTerminal: boolean = process.stdout.isTTY === true): boolean {
  return options.mergePartitions === true || (isTerminal && options.partitions !== true && options.json !== true);
}
