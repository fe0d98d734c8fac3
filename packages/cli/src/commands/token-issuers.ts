import { existsSync, writeFileSync } from 'node:fs';
import { isIssuerName } from '@daybook/broker/internal';
import { keyText } from '@daybook/runtime/text';
import { Command } from 'commander';
import { cliErrors } from '../common/errors.ts';
import { issuerPublicKey, newIssuerKey } from '../common/issuer-keys.ts';
import { readKeyFile } from '../common/key-files.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../connection/connection.ts';
import { type OutputOptions, printLine, printResult, tableText } from '../terminal/output.ts';
import { withJson } from '../terminal/shell-options.ts';

export function issuerCommand(): Command {
  const parent = new Command('issuer').description('Manage the keys with which an application signs user tokens for one tenant.');
  withConnection(parent.command('add'))
    .argument('<tenant>')
    .argument('<name>', 'letters, digits, - and _')
    .description('Create a private key in a file, and register its public key. An existing file of this issuer is registered again.')
    .option('-o, --output <file>', 'the file for the private key (default: TENANT-NAME.issuer.json)')
    .action(add);
  withConnection(withJson(parent.command('list')))
    .argument('<tenant>')
    .description("List a tenant's issuers.")
    .action(async (tenant: string, options: ConnectionOptions & OutputOptions) => {
      const keys = (await clientOf(options).admin.call('GET', pathOf(tenant))) as Record<string, string>;
      const rows = Object.entries(keys).map(([issuer, publicKey]) => ({ issuer, publicKey }));
      printResult(options, rows, (all) =>
        tableText(
          all.map(({ issuer }) => ({ issuer })),
          'no issuers',
        ),
      );
    });
  withConnection(parent.command('remove'))
    .argument('<tenant>')
    .argument('<name>')
    .description('Remove an issuer. Its tokens are refused, and their connections closed.')
    .action(async (tenant: string, name: string, options: ConnectionOptions) => {
      await clientOf(options).admin.call('DELETE', pathOf(tenant, name));
    });
  return parent;
}

/** The text of an issuer's key file, with its key id. Undefined for the bytes of any other file. */
export function issuerKeyIn(bytes: Buffer): { text: string; kid: string } | undefined {
  const text = keyText(bytes)?.trim() ?? '';
  const kid = /"kid"\s*:\s*"(daybook:[^"]*)"/.exec(text)?.[1];
  return kid === undefined ? undefined : { text, kid };
}

function pathOf(tenant: string, name?: string): string {
  if (tenant === '' || name === '') throw cliErrors.USAGE('the tenant and the name must not be empty');
  return `/admin/v2/tenants/${encodeURIComponent(tenant)}/issuers${name === undefined ? '' : `/${encodeURIComponent(name)}`}`;
}

async function add(tenant: string, name: string, options: ConnectionOptions & { output?: string }): Promise<void> {
  const { admin } = clientOf(options);
  const { output = `${tenant}-${name}.issuer.json` } = options;
  const kid = `daybook:${tenant}/${name}`;
  if (!isIssuerName(name)) throw cliErrors.USAGE("an issuer's name has 1 to 64 letters, digits, - or _");
  const registered = (await admin.call('GET', pathOf(tenant))) as object;
  if (!existsSync(output)) {
    if (Object.hasOwn(registered, name)) throw cliErrors.NOT_DONE(`the issuer ${name} exists: choose another name, or remove it first`);
    writeFileSync(output, newIssuerKey(tenant, name), { mode: 0o600, flag: 'wx' });
  }
  await admin.call('PUT', pathOf(tenant, name), { publicKey: publicKeyIn(output, kid) });
  printLine(`Added the issuer ${name} to ${tenant}. Keep its private key on the application's server: ${output}`);
}

function publicKeyIn(file: string, kid: string): string {
  const found = issuerKeyIn(readKeyFile(file));
  if (found?.kid !== kid) throw cliErrors.USAGE(`${file} exists, and is not the key of this issuer`);
  try {
    return issuerPublicKey(found.text);
  } catch {
    throw cliErrors.BAD_KEY_FILE(file, 'it is not a private key in JWK format');
  }
}
