import { ClientError } from '@daybook/client';
import { type Provider, revoke, signInOnDevice } from '@daybook/console/internal';
import { printable } from '@daybook/runtime/text';
import { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { changeSignIns } from '../../connection/change-sign-ins.ts';
import { brokerUrls, clientOf, connectionDefaults, withUrl } from '../../connection/connection.ts';
import { canonicalUrl, covers, type SignIn } from '../../connection/stored-sign-ins.ts';
import { printLine, printWarning } from '../../terminal/output.ts';
import { signInWithBrowser } from './browser-sign-in.ts';

interface LoginOptions {
  url?: string;
  device?: boolean;
}

export function loginCommand(): Command {
  return withUrl(new Command('login'))
    .description("Sign in at the broker's OpenID Connect provider. Later commands for the same URL use and renew the sign-in.")
    .option('--device', 'show a code to enter on another device, for a machine without a browser')
    .addHelpText('after', '\nExamples:\n  daybook login --url https://broker:8443\n  daybook login --device')
    .action(login);
}

export function logoutCommand(): Command {
  return withUrl(new Command('logout'))
    .description('Delete the stored sign-in for a broker, and revoke its refresh token.')
    .addHelpText('after', '\nExample:\n  daybook logout --url https://broker:8443')
    .action(logout);
}

async function login(options: LoginOptions): Promise<void> {
  const { url, token } = connectionDefaults(options);
  const urls = brokerUrls(url);
  const provider = await providerOf(url);
  const tell = (text: string): void => void process.stderr.write(`${printable(text)}\n`);
  tell(`Signing in to ${url} through ${provider.issuer}`);
  const session = options.device
    ? await signInOnDevice(provider, (page, code) => tell(`On any device, open ${page} and confirm the code ${code}`))
    : await signInWithBrowser(provider, (page) => tell(`If no browser opens, visit ${page}`));
  const { access } = (await clientOf({ url, token: session.token }).admin.call('GET', '/console/settings')) as { access: { role: string } };
  await changeSignIns((all) => [...all.filter((one) => !overlaps(one, urls)), { urls: urls.map(canonicalUrl), session }]);
  printLine(`Signed in to ${url} as ${printable(access.role)}`);
  if (session.refreshToken === undefined)
    printWarning("the provider has issued no refresh token, so the sign-in ends when its token expires. See the broker's openIDScopes");
  if (process.env.DAYBOOK_TOKEN !== undefined || token !== undefined)
    printWarning(`commands use ${process.env.DAYBOOK_TOKEN === undefined ? "the current context's token" : 'DAYBOOK_TOKEN'} instead of this sign-in`);
}

async function providerOf(url: string): Promise<Provider> {
  const found = await clientOf({ url })
    .admin.call('GET', '/admin/v2/tokens/sign-in')
    .catch((error: unknown) => (error instanceof ClientError && error.status === 404 ? undefined : Promise.reject(error)));
  const provider = found as Provider | undefined;
  if (typeof provider?.issuer !== 'string')
    throw cliErrors.NOT_DONE(`${url} does not offer sign-in: set openIDClientId on its brokers, or use --token`);
  return provider.commandClientId === undefined ? provider : { ...provider, clientId: provider.commandClientId, clientSecret: undefined };
}

async function logout(options: { url?: string }): Promise<void> {
  const { url } = connectionDefaults(options);
  const urls = brokerUrls(url);
  let ended: readonly SignIn[] = [];
  let others: readonly SignIn[] = [];
  await changeSignIns((all) => {
    ended = all.filter((one) => overlaps(one, urls));
    others = all.filter((one) => !ended.includes(one));
    return others;
  });
  for (const { session } of ended)
    await revoke(session).catch(({ message }: Error) => printWarning(`the refresh token is deleted, but not revoked: ${printable(message)}`));
  printLine(ended.length > 0 ? `Signed out of ${url}` : `Not signed in to ${url}`);
  if (others.length > 0) printLine(`Still signed in to ${others.flatMap((one) => one.urls).join(', ')}`);
}

function overlaps(signIn: SignIn, urls: readonly string[]): boolean {
  return urls.some((url) => covers(signIn, url));
}
