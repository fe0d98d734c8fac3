import { Command, Option } from 'commander';
import { withConnection } from '../connection.js';
import { wholeNumber } from '../option-values.js';

const actions = () => import('./actions.js');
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

export function backupCommand(): Command {
  const examples = ['daybook backup backups', 'daybook backup s3://acme/daybook --keep 14', 'daybook backup backups --list'];
  return withLocation(transfer('backup', 'Back up a running standalone or cluster: definitions, schemas, messages and subscriptions.', examples))
    .option('--full', 'copy all messages, including those that the previous backup has')
    .option('--keep <count>', 'afterwards, delete all but this many backups', wholeNumber(1))
    .addOption(new Option('--list', 'list the backups instead of taking one').conflicts(['full', 'keep']))
    .action(async (location, options) => (await actions()).backup(location, options));
}

export function restoreCommand(): Command {
  const examples = ['daybook restore backups --url http://new-cluster:8080', 'daybook restore s3://acme/daybook --check'];
  return withLocation(transfer('restore', 'Verify a backup and restore it into a running, empty standalone or cluster.', examples))
    .option('--id <id>', 'the backup to restore (default: the newest)')
    .option('--check', 'only verify the backup; needs no broker')
    .option('--without-ttl', 'leave out message TTL policies, so that the backlog of an old backup does not expire')
    .action(async (location, options) => (await actions()).restore(location, options));
}

export function exportCommand(): Command {
  const examples = ['daybook export orders orders.jsonl', 'daybook export orders | gzip > orders.jsonl.gz'];
  return transfer('export', "Write a topic's schemas and stored messages as JSON Lines.", examples)
    .argument('<topic>', topicHelp)
    .argument('[file]', 'the file to write, or - for standard output', '-')
    .action(async (topic, file, options) => (await actions()).exportTo(topic, file, options));
}

export function importCommand(): Command {
  const examples = ['daybook import orders-copy orders.jsonl', 'gunzip < orders.jsonl.gz | daybook import orders-copy'];
  return transfer('import', 'Store the messages of an export in a topic, which is closed to clients meanwhile.', examples)
    .argument('<topic>', topicHelp)
    .argument('[file]', 'the file to read, or - for standard input', '-')
    .option('--append', 'allow a topic that already has messages')
    .option('--cancel', 'end an interrupted import and reopen the topic with the messages stored so far')
    .action(async (topic, file, options) => (await actions()).importFrom(topic, file, options));
}
