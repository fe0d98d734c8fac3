import { Command, Option } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { withConnection } from '../../connection/connection.ts';
import type { ApplyOptions } from './apply.ts';

export function command(): Command {
  return withConnection(new Command('apply'))
    .description(
      'Create and update the tenants, namespaces, topics and subscriptions that a YAML or JSON file declares (docs/cli.md#declare-topics-in-a-file).',
    )
    .option('-f, --file <file>', 'the file, or - for standard input', onlyFile)
    .option('--dry-run', 'print the plan and change nothing')
    .option('--prune', "delete what the file's maps, such as a namespace's topics, do not list")
    .option('--allow-data-loss', 'permit pruning unconsumed messages, and changes that make the broker discard messages sooner')
    .addOption(new Option('--export', 'print the current state as such a file').conflicts(['file', 'dryRun', 'prune', 'allowDataLoss']))
    .addHelpText(
      'after',
      '\nExamples:\n  daybook apply --export > topics.yaml\n  daybook apply -f topics.yaml --dry-run\n  daybook apply -f topics.yaml',
    )
    .action(async (options: ApplyOptions & { file?: string; export?: boolean }) => {
      if (options.file === undefined && !options.export) throw cliErrors.USAGE('name a file with -f FILE, or use --export');
      const { applyFile, exportedState } = await import('./apply.ts');
      if (options.file === undefined) process.stdout.write(await exportedState(options));
      else await applyFile(options.file, options);
    });
}

/** If the last of several files won, `--prune` would delete what the others declare. */
function onlyFile(file: string, earlier: string | undefined): string {
  if (earlier !== undefined) throw cliErrors.USAGE('daybook apply takes one file');
  return file;
}
