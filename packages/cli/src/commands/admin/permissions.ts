import { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import type { Admin } from '../../connection/partitions.ts';
import { printResponse, printWarning } from '../../terminal/output.ts';
import { list, namespace, topic } from './calls.ts';

type ByRole = Readonly<Record<string, readonly string[]>>;

interface Options extends ConnectionOptions {
  topics?: boolean;
}

const targetText = 'TENANT/NAMESPACE, or a topic: TENANT/NAMESPACE/TOPIC or its full name';
const namedTopicsMax = 5;

export function permissionsCommand(): Command {
  const parent = new Command('permissions').description('Manage the permissions on namespaces and topics.');
  const add = (name: string, description: string): Command =>
    withConnection(parent.command(name)).description(description).argument('<target>', targetText);
  add('list', "list permissions by role; a topic's include those of its namespace")
    .option('--topics', 'list the grants on the topics of the namespace instead')
    .action(listPermissions);
  add('grant', 'replace the permissions of a role').argument('<role>').argument('<actions>', 'comma-separated: produce,consume').action(grant);
  add('revoke', 'revoke the permissions of a role').argument('<role>').option('--topics', 'also on every topic of the namespace').action(revoke);
  return parent;
}

function isTopic(target: string): boolean {
  return target.split('/').length > 2;
}

function pathOf(target: string, role?: string): string {
  // An empty name, as from an unset shell variable, would address all roles.
  if (role === '') throw cliErrors.USAGE('<role> must not be empty');
  const path = `${isTopic(target) ? topic(target) : `namespaces/${namespace(target)}`}/permissions`;
  return `/admin/v2/${role === undefined ? path : `${path}/${encodeURIComponent(role)}`}`;
}

async function grantsIn(admin: Admin, name: string): Promise<{ inNamespace: ByRole; byTopic: Readonly<Record<string, ByRole>> }> {
  const { auth_policies: grants } = (await admin.call('GET', `/admin/v2/namespaces/${namespace(name)}`)) as {
    auth_policies: { namespace_auth: ByRole; destination_auth: Record<string, ByRole> };
  };
  return { inNamespace: grants.namespace_auth, byTopic: grants.destination_auth };
}

function checkTopicsOption(target: string, { topics }: Options): void {
  if (topics && isTopic(target)) throw cliErrors.USAGE('--topics needs a namespace');
}

async function listPermissions(target: string, options: Options): Promise<void> {
  checkTopicsOption(target, options);
  const { admin } = clientOf(options);
  if (isTopic(target)) return printResponse(await admin.call('GET', pathOf(target)));
  const { inNamespace, byTopic } = await grantsIn(admin, target);
  printResponse(options.topics ? byTopic : inNamespace);
  const names = Object.keys(byTopic);
  if (!options.topics && names.length > 0) printWarning(`there are also grants on the topics ${namesText(names)}: list them with --topics`);
}

async function grant(target: string, role: string, actions: string, options: Options): Promise<void> {
  const { admin } = clientOf(options);
  // An unset shell variable must not take a role's permissions away.
  if (actions === '') throw cliErrors.USAGE('<actions> must not be empty: use "revoke" to remove permissions');
  printResponse(await admin.call('POST', pathOf(target, role), list(actions)));
  if (list(actions).length === 0) printWarning(`the grant to role ${JSON.stringify(role)} now has no actions: "revoke" removes it`);
  if (target.includes('*')) printWarning("granted on the one topic with this name: * is not a wildcard in a topic's name");
  if (role.includes(',')) printWarning(`granted to the one role ${JSON.stringify(role)}: for several roles, run the command for each`);
  if (role.includes('*'))
    printWarning('* is a wildcard only at the start or end of a role, and only if the brokers have authorizationAllowWildcardsMatching');
}

async function revoke(target: string, role: string, options: Options): Promise<void> {
  checkTopicsOption(target, options);
  const { admin } = clientOf(options);
  const path = pathOf(target, role);
  if (isTopic(target)) {
    await admin.call('DELETE', path);
    const left = (await admin.call('GET', pathOf(target))) as ByRole;
    if (Object.hasOwn(left, role)) printWarning(`role ${JSON.stringify(role)} keeps the permissions that it has on the namespace`);
    return;
  }
  const { inNamespace, byTopic } = await grantsIn(admin, target);
  const topics = Object.keys(byTopic).filter((name) => Object.hasOwn(byTopic[name] ?? {}, role));
  const patterns = new Set(
    [inNamespace, ...Object.values(byTopic)].flatMap(Object.keys).filter((granted) => granted !== role && covers(granted, role)),
  );
  if (patterns.size > 0) printWarning(`role ${JSON.stringify(role)} also matches the wildcard grants to ${namesText([...patterns])}`);
  const kept = options.topics || topics.length === 0 ? '' : `keeps its grants on the topics ${namesText(topics)}: revoke them with --topics`;
  if (Object.hasOwn(inNamespace, role)) await admin.call('DELETE', path);
  else if (kept !== '' || topics.length === 0)
    throw cliErrors.NOT_DONE(`nothing was revoked: role ${JSON.stringify(role)} has no permissions on ${target}${kept && `, and ${kept}`}`);
  if (kept !== '') printWarning(`role ${JSON.stringify(role)} ${kept}`);
  else for (const name of topics) await admin.call('DELETE', pathOf(name, role));
}

function covers(pattern: string, role: string): boolean {
  return (pattern.endsWith('*') && role.startsWith(pattern.slice(0, -1))) || (pattern.startsWith('*') && role.endsWith(pattern.slice(1)));
}

function namesText(names: readonly string[]): string {
  const more = names.length - namedTopicsMax;
  return `${names.slice(0, namedTopicsMax).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
