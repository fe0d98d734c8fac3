import { ClientError } from '@daybook/client';
import { strictJson } from '@daybook/runtime/text';
import { Command, Option } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { plainFetch } from '../../common/plain-fetch.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { onEitherKind, partitionsOf } from '../../connection/partitions.ts';
import { type OutputOptions, printResponse, printResult } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';
import { suggestionFor } from '../../terminal/unknown-commands.ts';
import { peekCommand, skipCommand } from './backlog.ts';
import { type AdminCall, groups, topic } from './calls.ts';
import { addClusterCommands, addTenantClustersCommand } from './clusters.ts';
import { contextsCommand } from './contexts.ts';
import { deadLettersCommand } from './dead-letters.ts';
import { confirmDiscarding } from './discarding.ts';
import { eraseCommand } from './erase.ts';
import { jobsCommand } from './jobs.ts';
import { argumentInput } from './json-argument.ts';
import { addOffloadCommands } from './offload.ts';
import { mergesPartitions, type PartitionOptions, withPartitionOptions } from './partition-options.ts';
import { permissionsCommand } from './permissions.ts';
import { policiesCommand } from './policies.ts';
import { rebalanceCommand } from './rebalance.ts';
import { resumeDeletionCommand } from './resume-deletion.ts';
import { schemasCommand } from './schemas.ts';
import { topCommand, topicsTableCommand } from './topic-rates.ts';
import { transactionsCommand } from './transactions.ts';

export function command(): Command {
  const admin = new Command('admin').description('Inspect and manage a running cluster through the REST API.');
  for (const [group, { description, calls }] of Object.entries(groups)) {
    const parent = admin.command(group).description(description);
    for (const call of calls) addCall(parent, call);
    if (group === 'subscriptions') parent.addCommand(peekCommand()).addCommand(skipCommand());
    if (group === 'clusters') addClusterCommands(parent);
    if (group === 'tenants') addTenantClustersCommand(parent);
    if (group === 'bookies') parent.addCommand(rebalanceCommand());
    if (group === 'topics') addOffloadCommands(parent);
    if (group === 'topics') parent.addCommand(lookupCommand()).addCommand(topicsTableCommand(), { isDefault: true });
  }
  return admin
    .addCommand(topCommand())
    .addCommand(permissionsCommand())
    .addCommand(policiesCommand())
    .addCommand(schemasCommand())
    .addCommand(jobsCommand())
    .addCommand(deadLettersCommand())
    .addCommand(eraseCommand())
    .addCommand(resumeDeletionCommand())
    .addCommand(transactionsCommand())
    .addCommand(contextsCommand())
    .addCommand(anyCall())
    .addHelpText(
      'after',
      `
Examples:
  daybook admin topics                            all topics with their rates and backlogs
  daybook admin topics show orders                a summary; "stats" has the details
  daybook admin explain topic orders              diagnose a stalled topic
  daybook admin top                               the busiest topics, live
  daybook admin policies set acme/shop messageTTL 3600
  daybook admin contexts set production --url https://broker:8443 --token file:admin.token`,
    );
}

function lookupCommand(): Command {
  return withConnection(new Command('lookup'))
    .description('show the broker that owns a topic, and the owner of each partition')
    .argument('<topic>')
    .action(async (name: string, options: ConnectionOptions) => {
      const { admin } = clientOf(options);
      const lookUp = async (one: string) => (await admin.call('GET', `/lookup/v2/topic/${topic(one)}`)) as object;
      const owner = await lookUp(name);
      const owners: [string, object][] = [];
      for (const partition of await partitionsOf(admin, name)) owners.push([partition, await lookUp(partition)]);
      printResponse(owners.length === 0 ? owner : { ...owner, partitions: Object.fromEntries(owners) });
    });
}

/** What has no command of its own. */
function anyCall(): Command {
  return withConnection(new Command('call'))
    .description('Call any REST endpoint (docs/routes.md).')
    .argument('<method>', 'GET, PUT, POST or DELETE')
    .argument('<path>', 'absolute, or relative to /admin/v2/')
    .argument('[body]', 'JSON, or file:PATH')
    .action(async (method: string, path: string, body: string | undefined, options: ConnectionOptions) => {
      // The body is sent as text: parsing it here would round 64-bit numbers.
      const json = body === undefined ? undefined : strictJson(...argumentInput(body, 'the body'));
      const { admin } = clientOf(options, { fetch: (url, request) => plainFetch(url, json === undefined ? request : { ...request, body: json }) });
      printResponse(await admin.call(method.toUpperCase(), pathOf(path), json));
    });
}

function pathOf(path: string): string {
  return path.startsWith('/') ? path : `/admin/v2/${path}`;
}

function addCall(parent: Command, call: AdminCall): void {
  const command = withConnection(parent.command(call.name, { isDefault: call.isDefault === true })).description(call.description);
  for (const argument of call.arguments) command.argument(argument);
  if (call.text !== undefined) withJson(command);
  if (call.merged !== undefined) withPartitionOptions(command);
  if (call.hasForce) command.option('-f, --force', 'even while clients are connected');
  if (call.discards) command.option('-y, --yes', 'do not ask before discarding unconsumed messages');
  const option = call.option && new Option(call.option.flags, call.option.description);
  if (option !== undefined) command.addOption(option);
  command.action(async (...given: unknown[]) => {
    const options = given.at(-2) as ConnectionOptions & OutputOptions & PartitionOptions & { force?: boolean; yes?: boolean };
    const values = given.slice(0, -2) as string[];
    // An empty name, as from an unset shell variable, would address the parent resource.
    const empty = call.arguments[values.indexOf('')];
    if (empty !== undefined) throw cliErrors.USAGE(`${empty} must not be empty`);
    const { admin } = clientOf(options);
    if (call.discards) await confirmDiscarding(admin, values, options);
    const bodyValues = option === undefined ? values : [...values, command.getOptionValue(option.attributeName()) ?? ''];
    const send = (path: string) => admin.call(call.method, pathOf(`${path}${options.force ? '?force=true' : ''}`), call.body?.(...bodyValues));
    const plain = () => send(call.path(...values));
    const [name = ''] = values;
    const { partitioned } = call;
    const sent = partitioned === undefined ? plain() : onEitherKind(admin, name, plain, () => send(`${topic(name)}/${partitioned}`));
    const answer = await sent.catch((error: unknown) => {
      // As the group's default, it gets a mistyped command as its topic. It only reads, so that can be tried first.
      const isUnknown = error instanceof ClientError && error.status === 404 && call.isDefault && parent.args[0] !== call.name;
      const suggestion = isUnknown ? suggestionFor(parent, name) : undefined;
      throw suggestion === undefined ? error : cliErrors.NOT_DONE(`"${name}" is neither a command nor a topic that was found ${suggestion}`);
    });
    if (call.text !== undefined) return printResult(options, answer, call.text);
    printResponse(call.merged !== undefined && mergesPartitions(options) ? call.merged(answer) : answer);
  });
}
