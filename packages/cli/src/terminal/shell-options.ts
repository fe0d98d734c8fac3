import type { Command } from 'commander';
import { cliErrors } from '../common/errors.ts';

export function withJson(command: Command): Command {
  return command.option('--json', 'print JSON; lists may be one object per line');
}

/** Of a bookie that does not run. */
export function withFolder(command: Command): Command {
  return command
    .option('-d, --data <folder>', 'data directory of a bookie or of daybook standalone; stop it before making changes')
    .option('--journal <folder...>', 'journalDirectories, if the VERSION file is unreadable')
    .option('--ledgers <folder...>', 'ledgerDirectories, if the VERSION file is unreadable');
}

/** Of one that runs. */
export function withLive(command: Command): Command {
  return command.option('--http <host:port>', 'HTTP address of a running bookie');
}

export function withCluster(command: Command): Command {
  return command.option(
    '-m, --metadata <url>',
    'metadata store URL, zk://HOST:PORT[,HOST:PORT...]/PATH (default: DAYBOOK_METADATA)',
    process.env.DAYBOOK_METADATA,
  );
}

/** For what cannot be undone. */
export function withConfirmation(command: Command): Command {
  return command.option('-f, --force', 'confirm; without it, only report what would be done');
}

export function examples(...lines: readonly string[]): string {
  return `\n${lines.length === 1 ? 'Example' : 'Examples'}:\n${lines.map((line) => `  daybook shell ${line}`).join('\n')}`;
}

export interface PlaceOptions {
  data?: string;
  http?: string;
}

/** Either of two ways is wanted, never both. */
export function onePlace({ data, http }: PlaceOptions): 'folder' | 'live' {
  if (data !== undefined && http !== undefined)
    throw cliErrors.USAGE('specify either --data (of a stopped bookie) or --http (of a running one), not both');
  if (data === undefined && http === undefined)
    throw cliErrors.USAGE('specify the bookie: --data FOLDER of a stopped one, or --http HOST:PORT of a running one');
  return http === undefined ? 'folder' : 'live';
}

/** The HTTP address of a running bookie. */
export function liveAddress({ http }: PlaceOptions): string {
  if (http === undefined) throw cliErrors.USAGE('specify the running bookie: --http HOST:PORT, its httpPort');
  return http;
}
