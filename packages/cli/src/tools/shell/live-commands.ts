import { Command } from 'commander';
import { examples, withJson, withLive } from '../../terminal/shell-options.ts';
import type { LiveCommandOptions, ScrubOptions } from './live-actions.ts';

const actions = () => import('./live-actions.ts');

/** Commands that tell a running bookie what to do. */
export function liveCommands(): Command[] {
  return [garbageCommand(), scrubCommand(), readOnlyCommand()];
}

function garbageCommand(): Command {
  const gc = new Command('gc').description('Control garbage collection and compaction on a running bookie.').addHelpText(
    'after',
    `
Both run automatically: see gcWaitTime, minorCompactionInterval, majorCompactionInterval in docs/configuration.md.
${examples('gc status --http 127.0.0.1:8000', 'gc force --http 127.0.0.1:8000', 'gc compact major --http 127.0.0.1:8000', 'gc pause major minor --http 127.0.0.1:8000')}`,
  );
  const add = (name: string, description: string): Command => {
    const command = withJson(withLive(new Command(name))).description(description);
    gc.addCommand(command);
    return command;
  };
  add('status', 'Show current activity, totals since start-up, and the live ratio of each entry log.').action(async (options: LiveCommandOptions) =>
    (await actions()).garbageStatus(options),
  );
  add('force', 'Run garbage collection and the configured compaction now.').action(async (options: LiveCommandOptions) =>
    (await actions()).forceGarbageCollection(options),
  );
  add('compact', 'Run garbage collection and this compaction now, even if compaction is paused.')
    .argument('<kind>', 'minor or major')
    .action(async (kind: string, options: LiveCommandOptions) => (await actions()).compact(kind, options));
  add('pause', 'Pause compaction.')
    .argument('[kind...]', 'minor, major (default: both)')
    .action(async (kinds: string[], options: LiveCommandOptions) => (await actions()).switchCompaction('suspend', kinds, options));
  add('resume', 'Resume compaction.')
    .argument('[kind...]', 'minor, major (default: both)')
    .action(async (kinds: string[], options: LiveCommandOptions) => (await actions()).switchCompaction('resume', kinds, options));
  return gc;
}

function scrubCommand(): Command {
  return withJson(withLive(new Command('scrub')))
    .description('Verify the entry logs and indexes of a running bookie, rate-limited. For a stopped bookie, use localconsistencycheck.')
    .option('--status', 'only show progress and the last result')
    .option('--no-wait', 'start the scrub and exit')
    .addHelpText('after', examples('scrub --http 127.0.0.1:8000', 'scrub --status --http 127.0.0.1:8000 --json'))
    .action(async (options: ScrubOptions) => (await actions()).scrub(options));
}

function readOnlyCommand(): Command {
  return withJson(withLive(new Command('readonly')))
    .description('Show or set the read-only mode of a running bookie. The setting survives restarts.')
    .argument('[wish]', 'on or off')
    .addHelpText('after', examples('readonly --http 127.0.0.1:8000', 'readonly on --http 127.0.0.1:8000'))
    .action(async (wish: string | undefined, options: LiveCommandOptions) => (await actions()).readOnly(wish, options));
}
