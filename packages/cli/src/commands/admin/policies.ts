import { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { printLine, printWarning } from '../../terminal/output.ts';
import { namespace, topic } from './calls.ts';
import { jsonArgument } from './json-argument.ts';

interface Target {
  readonly path: string;
  /** The fields of the value, if it is an object. */
  readonly fields: readonly string[] | undefined;
  readonly isEnforced: boolean;
}

interface PolicyOptions extends ConnectionOptions {
  readonly global?: boolean;
}

const quotaFields = ['limitSize', 'limitTime', 'policy', 'limit'];
const byAge = '?backlogQuotaType=message_age';

/** A namespace has exactly one slash. */
const levelOf = (name: string) => (/^[^/]+\/[^/]+$/.test(name) ? 'namespace' : 'topic');

function pathOf(name: string, policy: string): string {
  return `/admin/v2/${levelOf(name) === 'namespace' ? `namespaces/${namespace(name)}` : topic(name)}/${encodeURIComponent(policy)}`;
}

/** Policies share their path with other calls: unchecked, `unset TOPIC partitions` would delete the topic. */
async function targetOf(name: string, policy: string): Promise<Target> {
  const path = pathOf(name, policy);
  if (policy === 'backlogQuota') return { path, fields: quotaFields, isEnforced: true };
  const { policyTable } = await import('@daybook/broker/policies');
  const level = levelOf(name);
  const row = policyTable.find((one) => one[level] === policy);
  if (row === undefined && policy !== 'replication') {
    const names = ['backlogQuota', ...policyTable.flatMap((one) => one[level] ?? [])].sort();
    throw cliErrors.USAGE(`"${policy}" is not a ${level} policy. The policies are: ${names.join(', ')}`);
  }
  return { path, fields: /^\{(.*?)\}/.exec(row?.kind?.text ?? '')?.[1]?.split(', '), isEnforced: row?.isObeyed === true };
}

/** The REST API ignores unknown fields, as Pulsar does, and would store the defaults in their place. */
function checkFields(policy: string, value: unknown, fields: readonly string[]): void {
  const given = typeof value === 'object' && value !== null ? Object.keys(value) : [];
  const unknown = given.filter((name) => !fields.includes(name));
  if (given.length > 0 && unknown.length === 0) return;
  const cause = unknown.length === 0 ? 'no field is given' : `unknown field ${unknown.map((name) => JSON.stringify(name)).join(', ')}`;
  throw cliErrors.USAGE(`${cause}: ${policy} is a JSON object with ${fields.join(', ')}. Nothing was changed`);
}

function parseValue(text: string): unknown {
  if (/^\s*([{["#/]|file:)/.test(text)) return jsonArgument(text, 'the value');
  try {
    return JSON.parse(text.trim());
  } catch {
    return text.trim();
  }
}

/** The broker keeps one quota by size and one by age, and each ignores the other's limit. */
function quotaQueries(value: unknown): string[] {
  const { limit, limitSize = limit, limitTime } = (value ?? {}) as Record<string, unknown>;
  if (limitSize !== undefined) return Number(limitTime) > 0 ? ['', byAge] : [''];
  if (limitTime === undefined) throw cliErrors.USAGE('backlogQuota needs limitSize (bytes) or limitTime (seconds)');
  return [byAge];
}

function inScope(name: string, url: string, options: PolicyOptions): string {
  if (!options.global) return url;
  if (levelOf(name) === 'namespace') throw cliErrors.USAGE('only topics have global policies: set a namespace policy in each cluster');
  return `${url}${url.includes('?') ? '&' : '?'}isGlobal=true`;
}

async function set(name: string, policy: string, text: string, options: PolicyOptions): Promise<void> {
  const { path, fields, isEnforced } = await targetOf(name, policy);
  const value = fields === undefined ? parseValue(text) : jsonArgument(text, 'the value');
  if (fields !== undefined && value !== null) checkFields(policy, value, fields);
  if (policy === 'backlogQuotaMap') for (const [type, quota] of Object.entries(value ?? {})) checkFields(type, quota, quotaFields);
  for (const query of policy === 'backlogQuota' ? quotaQueries(value) : [''])
    await clientOf(options).admin.call('POST', inScope(name, path + query, options), value);
  if (!isEnforced) printWarning(`${policy} is stored but has no effect in Daybook (docs/policies.md)`);
}

export function policiesCommand(): Command {
  const policies = new Command('policies').description('Manage namespace and topic policies (docs/policies.md).');
  const add = (name: string) =>
    withConnection(policies.command(name))
      .argument('<namespace-or-topic>')
      .argument('<policy>', 'such as messageTTL')
      .option('--global', "the topic's policy for all clusters that it is replicated to");
  add('get')
    .description('print a policy')
    .option('--applied', 'print the effective value, including namespace and broker defaults')
    .action(async (name: string, policy: string, options: PolicyOptions & { applied?: boolean }) => {
      const path = pathOf(name, policy === 'backlogQuota' ? 'backlogQuotaMap' : policy);
      const value = await clientOf(options).admin.call('GET', inScope(name, `${path}${options.applied ? '?applied=true' : ''}`, options));
      printLine(value === undefined ? 'not set' : JSON.stringify(value));
    });
  add('set').argument('<value>', 'JSON, a string, or file:PATH').description('replace a policy; omitted fields get their defaults').action(set);
  add('unset')
    .description('remove a policy')
    .action(async (name: string, policy: string, options: PolicyOptions) => {
      const { path } = await targetOf(name, policy);
      for (const query of policy === 'backlogQuota' ? ['', byAge] : [''])
        await clientOf(options).admin.call('DELETE', inScope(name, path + query, options));
    });
  return policies;
}
