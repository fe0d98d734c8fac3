import { Command, CommanderError } from 'commander';
import { errorText, exitCodeOf, exitCodes } from './common/exit.ts';
import { checkArgumentEncoding, checkPlatform } from './common/preconditions.ts';
import { withoutSecret } from './common/without-secret.ts';
import { version } from './package-files.ts';
import { refuseUnknownCommands } from './terminal/unknown-commands.ts';

/** Each sub-command lives in its own file, and what it does in further ones: a cold start pays for nothing else. */
const commands = new Map<string, () => Promise<{ command(): Command }>>([
  ['standalone', () => import('./commands/standalone.ts')],
  ['broker', () => import('./commands/broker.ts')],
  ['bookie', () => import('./commands/bookie.ts')],
  ['autorecovery', () => import('./commands/autorecovery.ts')],
  ['cluster', () => import('./commands/cluster.ts')],
  ['config', () => import('./commands/config/command.ts')],
  ['produce', () => import('./commands/produce.ts')],
  ['consume', () => import('./commands/consume.ts')],
  ['admin', () => import('./commands/admin/command.ts')],
  ['apply', () => import('./tools/apply/command.ts')],
  ['doctor', () => import('./commands/doctor.ts')],
  ['backup', async () => ({ command: (await import('./tools/backup/commands.ts')).backupCommand })],
  ['restore', async () => ({ command: (await import('./tools/backup/commands.ts')).restoreCommand })],
  ['export', async () => ({ command: (await import('./tools/backup/commands.ts')).exportCommand })],
  ['import', async () => ({ command: (await import('./tools/backup/commands.ts')).importCommand })],
  ['migrate', () => import('./tools/migrate/command.ts')],
  ['completion', () => import('./terminal/completion.ts')],
  ['login', async () => ({ command: (await import('./commands/login/commands.ts')).loginCommand })],
  ['logout', async () => ({ command: (await import('./commands/login/commands.ts')).logoutCommand })],
  ['tokens', () => import('./commands/tokens.ts')],
  ['ledger', () => import('./commands/ledger.ts')],
  ['shell', () => import('./commands/shell.ts')],
  ['bench', () => import('./commands/bench.ts')],
  ['sim', () => import('./commands/sim.ts')],
]);

/** With the command that `word` names, or with all of them when it names none (then help or an error lists them). */
export async function program(word: string): Promise<Command> {
  const root = new Command('daybook')
    .description('A message broker with Pulsar-compatible WebSocket and REST interfaces, on its own replicated ledger store.')
    .version(version())
    .showHelpAfterError('Add --help for the options and examples.')
    .enablePositionalOptions()
    .exitOverride()
    .addHelpText(
      'after',
      `
Start here:
  daybook                                         everything in one process, http://127.0.0.1:8080, data in ./data: "daybook standalone"
  daybook produce my-topic -m 'hello'             publish a message
  daybook consume my-topic -s my-subscription     receive and acknowledge
  daybook cluster --bookies 3 --brokers 2         a whole cluster of processes on this machine
  daybook admin topics stats my-topic             topic statistics
  daybook apply -f topics.yaml                    create and update what a file declares
  daybook doctor                                  the cluster's problems, with their remedies
  daybook COMMAND --help                          options and examples of a command

Servers read settings from a file (--config, DAYBOOK_CONFIG), then the environment (DAYBOOK_MAX_MESSAGE_SIZE=...), then flags; later sources override earlier ones.
All commands: docs/commands.md. All settings: docs/configuration.md. All errors: docs/errors.md.

Exit codes: 0 success; 1 failure, with the reason on standard error; 2 invalid arguments or configuration.
DAYBOOK_DEBUG=1 adds error codes, stacks and causes.`,
    );
  // Completion is made from all of them.
  const named = word === 'completion' ? undefined : commands.get(word);
  const modules = await Promise.all((named === undefined ? [...commands.values()] : [named]).map((load) => load()));
  for (const module of modules) root.addCommand(module.command());
  inherit(root);
  return root;
}

/** Commands that were made on their own do not inherit how errors are told and handed to us. */
function inherit(parent: Command): void {
  refuseUnknownCommands(parent);
  for (const child of parent.commands) {
    child.copyInheritedSettings(parent);
    inherit(child);
  }
}

/** How long a command has to end by itself once nobody reads what it prints. */
const unreadMs = 500;

/** `daybook ... | head`: nobody reads any more, which is no failure. Who lost the reader of its log goes on without. */
function endWhenNobodyReads([, , command, subcommand]: readonly string[]): void {
  // These must finish their input: stopping early would report success for what was never stored.
  const isWriter = command === 'produce' || command === 'apply' || (command === 'ledger' && subcommand === 'append');
  process.stderr.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
  });
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
    if (!isWriter) setTimeout(() => process.exit(), unreadMs).unref();
  });
}

/** Every user of a machine sees the command lines of all processes. */
function hideSecrets(argv: readonly string[]): void {
  const words = argv.slice(2);
  const shown = words.map(withoutSecret);
  if (shown.some((word, index) => word !== words[index])) process.title = ['daybook', ...shown].join(' ');
}

/** Runs the command line; the process's exit code says how it went (`exitCodes`). Without a command it is `standalone`. */
export async function main(argv: readonly string[]): Promise<void> {
  endWhenNobodyReads(argv);
  try {
    checkPlatform();
    checkArgumentEncoding(argv);
    hideSecrets(argv);
    const [node = '', file = '', word = 'standalone', ...words] = argv;
    const root = await program(word);
    await root.parseAsync([node, file, word, ...words]);
  } catch (error) {
    if (error instanceof CommanderError) {
      process.exitCode = error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
      return;
    }
    process.stderr.write(`${errorText(error)}\n`);
    process.exitCode = exitCodeOf(error);
  }
}
