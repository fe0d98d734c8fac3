import { existsSync } from 'node:fs';
import { similarNames } from '@daybook/runtime/internal';
import { Command, Option } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';

const actions = () => import('./actions.ts');
const topicHelp = 'TOPIC, TENANT/NAMESPACE/TOPIC or persistent://TENANT/NAMESPACE/TOPIC';

function transfer(name: string, description: string, examples: readonly string[]): Command {
  return withConnection(new Command(name))
    .description(description)
    .option('--retry-for <seconds>', 'how long to wait for an unavailable broker or topic', wholeNumber(0), 60)
    .option('-q, --quiet', 'do not show progress')
    .addHelpText('after', ['\nExamples:', ...examples].join('\n  '));
}

function withLocation(command: Command): Command {
  return command
    .argument('<location>', 'a folder, or s3://BUCKET/PREFIX')
    .option('--s3-endpoint <url>', 'URL of an S3-compatible service')
    .option('--s3-region <region>', 'region of the bucket (default: from the AWS environment)');
}

/** Our subcommands and those of other backup tools, with what to type instead. */
const commandWords: readonly (readonly [words: string, meant: string])[] = [
  ['list ls show info status stats', 'daybook backup list LOCATION'],
  ['delete del remove rm forget', 'daybook backup delete LOCATION ID'],
  ['create take run start init now', 'daybook backup LOCATION'],
  ['check verify', 'daybook restore LOCATION --check'],
  ['restore', 'daybook restore LOCATION'],
  ['prune expire', 'daybook backup LOCATION --keep COUNT'],
  ['help', 'daybook backup --help'],
];

/** Taken as a new folder, a command or a misspelling of one would receive a copy of the cluster. */
function refuseCommandWord(location: string, command: string): void {
  if (!/^[a-z]+$/i.test(location) || existsSync(location)) return;
  const distanceMax = (word: string): number => (word.length > 4 || word === 'list' ? 1 : 0);
  const [, meant] = commandWords.find(([words]) => similarNames(location, words.split(' '), distanceMax).length > 0) ?? [];
  if (meant !== undefined)
    throw cliErrors.USAGE(
      `"${location}" is not a command of daybook ${command}. Did you mean ${meant}? For a folder of that name, write ./${location}`,
    );
}

export function backupCommand(): Command {
  const examples = ['daybook backup backups', 'daybook backup s3://acme/daybook --keep 14', 'daybook backup list backups'];
  const list = withLocation(new Command('list'))
    .description('List the backups in a location.')
    .action(async (location, _options, command) => (await actions()).listBackups(location, inherited(command)));
  const remove = withLocation(new Command('delete'))
    .description('Delete backups of any cluster, including damaged ones.')
    .argument('<id...>', 'ids from daybook backup list')
    .action(async (location, ids, _options, command) => (await actions()).deleteNamed(location, ids, inherited(command)));
  return withLocation(transfer('backup', 'Back up a running standalone or cluster: definitions, schemas, messages and subscriptions.', examples))
    .option('--full', 'copy all messages, including those that the previous backup has')
    .option('--keep <count>', "afterwards, delete all but this many of this cluster's backups", wholeNumber(1))
    .addOption(new Option('--list', 'the same as daybook backup list').conflicts(['full', 'keep']))
    .addCommand(list)
    .addCommand(remove)
    .action(async (location, options) => {
      refuseCommandWord(location, 'backup');
      await (await actions()).backup(location, options);
    });
}

/** The options of a subcommand of `backup`, including those given before its name. */
function inherited<T extends object>(command: Command): T {
  const options = command.optsWithGlobals();
  const misplaced = ['full', 'keep', 'list'].find((name) => name in options);
  if (misplaced !== undefined) throw cliErrors.USAGE(`--${misplaced} does not apply to daybook backup ${command.name()}`);
  return options as T;
}

export function restoreCommand(): Command {
  const examples = [
    'daybook restore backups --url http://new-cluster:8080',
    'daybook restore backups --topic orders',
    'daybook restore s3://acme/daybook --check',
  ];
  return withLocation(transfer('restore', 'Verify a backup and restore it into a running standalone or cluster.', examples))
    .option('--id <id>', 'the backup to restore (default: the newest with topics, if all are of one cluster)')
    .option('--namespace <namespace>', 'restore only TENANT/NAMESPACE, into a cluster that may be in use')
    .addOption(new Option('--topic <topic>', 'restore only this topic, into a cluster that may be in use').conflicts('namespace'))
    .option('--check', 'only verify the backup; needs no broker')
    .option('--without-ttl', 'leave out message TTL policies, so that the backlog of an old backup does not expire')
    .allowExcessArguments()
    .action(async (location, options, { args }: Command) => {
      refuseCommandWord(location, 'restore');
      if (args.length > 1) throw cliErrors.USAGE('daybook restore takes one location: select a backup with --id, and a topic with --topic');
      await (await actions()).restore(location, options);
    });
}

export function exportCommand(): Command {
  const examples = ['daybook export orders orders.jsonl', 'daybook export orders | gzip > orders.jsonl.gz'];
  return transfer('export', "Write a topic's schemas and stored messages as JSON Lines.", examples)
    .argument('<topic>', topicHelp)
    .argument('[file]', 'the file to write, or - for standard output', '-')
    .action(async (topic, file, options) => (await actions()).exportTo(topic, file, options));
}

export function importCommand(): Command {
  const examples = ['daybook import orders-copy orders.jsonl', 'kcat -b kafka:9092 -t orders -C -e -J | daybook import orders'];
  return transfer(
    'import',
    'Store the messages of an export, of kcat -J or of consume --json in a topic, which is closed to clients meanwhile.',
    examples,
  )
    .argument('<topic>', topicHelp)
    .argument('[file]', 'the file to read, or - for standard input', '-')
    .option('--append', 'allow a topic that already has messages')
    .option('--cancel', 'end an interrupted import and reopen the topic with the messages stored so far')
    .action(async (topic, file, options) => (await actions()).importFrom(topic, file, options));
}
