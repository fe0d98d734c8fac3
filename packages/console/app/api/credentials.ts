import type { Attempt, Provider, Session } from '../../src/open-id.ts';
import { brokerUrl, pathPrefix } from './broker-url.ts';
import { isDuplicatedTab } from './tab-identity.ts';

/** Clusters behind one proxy share an origin, and must not be sent each other's tokens. */
const keyOf = (name: string): string => `daybook.${name}${pathPrefix}`;

/** Kept until the tab closes. */
function kept<T>(name: string): { get(): T | undefined; set(value: T | undefined): void } {
  return {
    get: () => JSON.parse(sessionStorage.getItem(keyOf(name)) ?? 'null') ?? undefined,
    set: (value) => sessionStorage.setItem(keyOf(name), JSON.stringify(value ?? null)),
  };
}

const pastedTokenKey = keyOf('token');
/** Takes precedence over a pasted token. */
const session = kept<Session>('session');
const attempt = kept<Attempt & { readonly page: string }>('attempt');
/** Loaded on demand: most consoles never need it. */
const openId = (): Promise<typeof import('../../src/open-id.ts')> => import('../../src/open-id.ts');

export function hasCredentials(): boolean {
  return session.get() !== undefined || sessionStorage.getItem(pastedTokenKey) !== null;
}

export function keepToken(token: string): void {
  session.set(undefined);
  sessionStorage.setItem(pastedTokenKey, token);
}

let renewal: Promise<string | undefined> | undefined;

/** The token for the next request, renewed if that is due. Rejects if it has expired while the provider is unavailable. */
export async function currentToken(): Promise<string | undefined> {
  const before = session.get();
  if (before === undefined) return sessionStorage.getItem(pastedTokenKey) ?? undefined;
  if (before.refreshToken === undefined || Date.now() < before.renewAtMs) return before.token;
  renewal ??= renewStored(before).finally(() => {
    renewal = undefined;
  });
  // A slow provider does not delay requests while the token is valid.
  if (Date.now() < before.expiresAtMs) {
    renewal.catch(() => undefined);
    return before.token;
  }
  return await renewal;
}

async function renewStored(before: Session): Promise<string> {
  const { session: after, failure } = await (await openId()).renew(before);
  session.set(after);
  if (failure !== undefined && after.refreshToken !== undefined) throw new Error(`The sign-in cannot be renewed now: ${failure}`);
  return after.token;
}

/** Leaves for the provider. The redirect URI is the browser's own address, so it is right behind any proxy. */
export async function signIn(provider: Provider, options: { asksConsent?: boolean } = {}): Promise<void> {
  if (!isSecureContext) throw new Error('Browsers allow this sign-in only over HTTPS or on localhost.');
  const begun = await (await openId()).beginSignIn(provider, brokerUrl('/console/'), options);
  attempt.set({ ...begun, page: location.hash });
  location.assign(begun.url);
}

/** If the provider has just sent the browser back, completes the sign-in and restores the page that was asked for. */
export async function resumeSignIn(): Promise<void> {
  const copied = (await isDuplicatedTab()) ? session.get() : undefined;
  // A provider may revoke the whole sign-in if two tabs use one refresh token.
  if (copied !== undefined) session.set({ ...copied, refreshToken: undefined });
  const returnedTo = new URL(location.href);
  if (!returnedTo.searchParams.has('state')) return;
  const begun = attempt.get();
  attempt.set(undefined);
  history.replaceState(null, '', location.pathname + (begun?.page ?? ''));
  if (begun === undefined) throw new Error('This sign-in was not started in this tab. Sign in again.');
  const { completeSignIn, needsConsent } = await openId();
  const completed = await completeSignIn(begun, returnedTo);
  session.set(completed);
  if (!needsConsent(begun, completed)) return;
  await signIn(begun.provider, { asksConsent: true });
  // The page is leaving again, so it shows nothing.
  await new Promise(() => undefined);
}

/** Forgets the credentials first, so that an unavailable provider cannot keep anybody signed in. */
export async function signOut(): Promise<void> {
  await renewal?.catch(() => undefined);
  const before = session.get();
  session.set(undefined);
  sessionStorage.removeItem(pastedTokenKey);
  if (before !== undefined)
    await openId()
      .then(({ revoke }) => revoke(before))
      .catch(() => undefined);
  // The address names what the user was looking at.
  history.replaceState(null, '', location.pathname);
  location.reload();
}
