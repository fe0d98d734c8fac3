import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { factsOfToken } from '@daybook/broker/tokens';
import { issueUserToken, type UserTokenOptions } from '@daybook/client/tokens';
import { parseDurationMs } from '@daybook/runtime/internal';
import { keyText } from '@daybook/runtime/text';
import { Command, InvalidArgumentError } from 'commander';
import { cliErrors } from '../common/errors.ts';
import { readKeyFile, readToken } from '../common/key-files.ts';
import { KeyFolder, newToken } from '../common/key-folder.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../connection/connection.ts';
import { factsText, type OutputOptions, printLine, printResult, printWarning, tableText } from '../terminal/output.ts';
import { withJson } from '../terminal/shell-options.ts';
import { issuerCommand, issuerKeyIn } from './token-issuers.ts';
import { claimOf, type PermissionOptions, withPermissionOptions } from './token-permissions.ts';

const folderDefault = 'daybook-keys';

export function command(): Command {
  const tokens = new Command('tokens').description('Create, inspect and revoke authentication tokens.');
  tokens
    .command('init')
    .description('Create a secret key, a superuser token and a matching settings file. Existing files are kept.')
    .option('-f, --folder <folder>', 'output directory', folderDefault)
    .option('-r, --role <role>', 'superuser role', 'admin')
    .action(init);
  tokens
    .command('init-cluster')
    .description('Create the credentials that protect bookies, ZooKeeper and metrics. Existing files are kept.')
    .option('-f, --folder <folder>', 'output directory', folderDefault)
    .action(initCluster);
  const creation = tokens
    .command('create')
    .argument('<role>', 'role that the token authenticates')
    .description('Create a token and print it. Needs no running broker.')
    .option('-k, --key <file>', "file with the tokenSecretKey of the brokers, or with an issuer's key", join(folderDefault, 'secret.key'))
    .option('-e, --expires <time>', "lifetime: 90s, 15m, 12h, 30d (default: no expiry; 15m with an issuer's key)", seconds);
  withPermissionOptions(creation).action(create);
  tokens.addCommand(issuerCommand());
  withJson(tokens.command('show'))
    .argument('<token>', 'authentication token, or file:PATH')
    .description('Show the role, ID and expiry of a token. Does not verify its signature.')
    .action(async (token: string, options: OutputOptions) => {
      const facts = await factsOfToken(tokenArgument(token));
      if (facts === undefined) throw cliErrors.USAGE('the argument is not a JWT or a file that contains one');
      const { role, id, expiresAtS, claim } = facts;
      const permissions = claim && { permissions: options.json ? claim : JSON.stringify(claim) };
      printResult(options, { role, id, expires: expiresAtS === undefined ? 'never' : timeText(expiresAtS), ...permissions }, factsText);
    });
  withConnection(tokens.command('revoke'))
    .argument('<token-or-id>', 'a token, file:PATH of one, or the id that `tokens show` prints')
    .description('Revoke a token on all brokers and close the connections that use it.')
    .option('--id', 'treat the argument as a token ID (jti), whatever its form')
    .action(revoke);
  withConnection(withJson(tokens.command('revoked')))
    .description('List revoked tokens that have not expired yet.')
    .action(async (options: ConnectionOptions & OutputOptions) => {
      const revoked = (await clientOf(options).admin.get('tokens/revoked')) as Record<string, number>;
      const rows = Object.entries(revoked).map(([id, expiresAtS]) => ({ id, expires: timeText(expiresAtS) }));
      printResult(options, rows, (all) => tableText(all, 'no token is revoked'));
    });
  withConnection(tokens.command('revoke-user'))
    .argument('<tenant>')
    .argument('<user>', 'the name in its user tokens, whoever has signed them')
    .description("Close a user's connections, and refuse all its tokens for the tenant's topics, also future ones.")
    .option('--topic <name>', 'revoke only this topic, as NAMESPACE/TOPIC or TENANT/NAMESPACE/TOPIC; the connections stay open')
    .option('--undo', 'lift the revocation')
    .action(async (tenant: string, user: string, options: ConnectionOptions & { topic?: string; undo?: boolean }) => {
      if (/^\.{0,2}$/.test(user)) throw cliErrors.USAGE('the name of a user must not be empty, "." or ".."');
      const path = `/admin/v2/tenants/${encodeURIComponent(tenant)}/revokedUsers/${encodeURIComponent(user)}`;
      const { topic } = options;
      await clientOf(options).admin.call(
        options.undo ? 'DELETE' : 'PUT',
        topic === undefined ? path : `${path}/topics/${pathInTenant(tenant, topic)}`,
      );
      printLine(`${options.undo ? 'no longer revoked' : 'revoked'}: ${user}${topic === undefined ? '' : ` on ${topic}`}`);
    });
  withConnection(withJson(tokens.command('revoked-users')))
    .argument('<tenant>')
    .description("List a tenant's revoked users.")
    .action(async (tenant: string, options: ConnectionOptions & OutputOptions) => {
      const users = (await clientOf(options).admin.get(`tenants/${encodeURIComponent(tenant)}/revokedUsers`)) as string[];
      const rows = users.map((user) => ({ user }));
      printResult(options, rows, (all) => tableText(all, 'no user is revoked'));
    });
  return tokens.addHelpText(
    'after',
    `
Examples:
  daybook tokens init
  daybook standalone --host 0.0.0.0 --config ${folderDefault}/settings.json
  daybook tokens create alice --expires 30d
  daybook tokens create alice --consume 'acme/chat/room-*' --expires 1h`,
  );
}

async function create(role: string, options: PermissionOptions & { key: string; expires?: number }): Promise<void> {
  const { key, expires } = options;
  const issuer = existsSync(key) ? issuerKeyIn(readKeyFile(key)) : undefined;
  if (role.trim() === '') throw cliErrors.USAGE('the role must not be empty');
  const claim = claimOf(role, options, issuer?.kid.slice('daybook:'.length).split('/')[0]);
  if (issuer === undefined) printLine(await newToken(role, keyIn(key), expires, claim));
  else printLine(await issueUserToken(issuer.text, { user: role, ...claim, expiresInSeconds: expires } as UserTokenOptions));
}

/** Also accepts a path without the `file:` prefix. */
function tokenArgument(given: string): string {
  return readToken(existsSync(given) ? `file:${given}` : given);
}

/** The IDs that Daybook generates, and UUIDs. */
const usualId = /^([\da-f]{16}|[\da-f]{32}|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})$/;

async function revoke(given: string, options: ConnectionOptions & { id?: boolean }): Promise<void> {
  const text = options.id ? given : tokenArgument(given);
  const facts = (await factsOfToken(text)) ?? (options.id || usualId.test(given) ? { id: text, expiresAtS: undefined } : undefined);
  if (facts === undefined) {
    throw cliErrors.USAGE(
      "nothing was revoked: the argument is not a JWT, a file with one, or a token ID. Use --id for another issuer's ID, or 'daybook admin permissions revoke' for a role",
    );
  }
  const until = facts.expiresAtS === undefined ? '' : `?expires=${Math.ceil(facts.expiresAtS)}`;
  await clientOf(options).admin.put(`tokens/revoked/${encodeURIComponent(facts.id)}${until}`);
  printLine(`revoked: ${facts.id}`);
}

function keyIn(file: string): Buffer {
  if (!existsSync(file))
    throw cliErrors.USAGE(`there is no key at ${file}: create one with \`daybook tokens init\`, or pass the brokers' key with --key`);
  const key = readKeyFile(file);
  const text = keyText(key);
  if (text?.includes('-----BEGIN')) throw cliErrors.USAGE(`${file} is a PEM file, but this command signs only with a secret key (HS256)`);
  if (/^\s*(eyJ[\w-]+\.eyJ[\w-]+\.|\{\s*"authenticationEnabled")/.test(text ?? ''))
    throw cliErrors.USAGE(`${file} contains a token or settings, not a key`);
  if (text !== undefined && !key.equals(Buffer.from(text.trim()))) {
    printWarning(`${file} has surrounding whitespace, a byte order mark or UTF-16 encoding. The token works only on brokers with the identical file`);
  }
  return key;
}

async function init({ folder, role }: { folder: string; role: string }): Promise<void> {
  const keys = new KeyFolder(folder);
  const { key, adminToken: token, settings } = keys.files;
  const before = existsSync(token) ? (await factsOfToken(readToken(`file:${token}`)))?.role : role;
  const isNew = await keys.createTokenKeys(role);
  if (before !== role) printWarning(`keeping ${token}, which is not a token for the role "${role}"`);
  const shown = relative('', settings);
  printLine(`${isNew ? 'Made' : 'Kept'} ${relative('', key)}, ${relative('', token)} and ${shown}. Start brokers with the settings, and authenticate with the token:
  daybook standalone --host 0.0.0.0 --config ${shown}
  daybook admin tenants list --token file:${relative('', token)}`);
}

function initCluster({ folder }: { folder: string }): void {
  const keys = new KeyFolder(folder);
  keys.createClusterCredentials();
  const { clusterSecret, metadataCredentials, metricsToken } = keys.files;
  printLine(`Set these variables for every process of the cluster, and give Prometheus the metrics token:
  DAYBOOK_CLUSTER_SECRET=file:${clusterSecret}
  DAYBOOK_METADATA_CREDENTIALS=file:${metadataCredentials}
  DAYBOOK_METRICS_TOKEN=file:${metricsToken}`);
}

function seconds(text: string): number {
  const count = parseDurationMs(text) / 1000;
  if (!Number.isInteger(count) || count === 0 || count >= 1_000_000 * 86_400)
    throw new InvalidArgumentError('Expected a number and its unit: 90s, 15m, 12h, 30d.');
  return count;
}

function timeText(atS: number): string {
  return new Date(atS * 1000).toISOString();
}

/** `NAMESPACE/TOPIC`, encoded for a path. */
function pathInTenant(tenant: string, topic: string): string {
  const parts = topic.replace(/^[\w-]+:\/\//, '').split('/');
  if (parts.length === 3 && parts[0] === tenant) parts.shift();
  if (parts.length !== 2 || parts.some((part) => /^\.{0,2}$/.test(part))) throw cliErrors.USAGE(`--topic must be ${tenant}/NAMESPACE/TOPIC`);
  return parts.map(encodeURIComponent).join('/');
}
