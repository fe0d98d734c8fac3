import { ClientError } from '@daybook/client';
import { type SignIn, signInFor } from './stored-sign-ins.ts';

/**
 * The token of the stored sign-in for these URLs, renewed if that is due. Rejects with the client library's `REFUSED` if the
 * sign-in has ended, and with `NO_TOKEN`, which sockets and `BrokerCalls` retry, if the token has expired while the provider is unavailable.
 */
export async function signedInToken(urls: readonly string[]): Promise<string> {
  let signIn = signInFor(urls);
  let failure: string | undefined;
  if (isDue(signIn)) {
    // Most commands need neither, and start faster without them.
    const [{ renew }, { changeSignIns }] = await Promise.all([import('@daybook/console/internal'), import('./change-sign-ins.ts')]);
    await changeSignIns(async (all) => {
      // Another command may have renewed it while this one waited for the lock.
      const stored = signInFor(urls, all);
      signIn = stored;
      if (stored === undefined || !isDue(stored)) return all;
      const renewal = await renew(stored.session);
      failure = renewal.failure;
      signIn = { ...stored, session: renewal.session };
      return all.with(all.indexOf(stored), signIn);
    });
  }
  if (signIn !== undefined && Date.now() < signIn.session.expiresAtMs) return signIn.session.token;
  if (signIn?.session.refreshToken !== undefined && failure !== undefined)
    throw new ClientError('NO_TOKEN', `the sign-in cannot be renewed now: ${failure}`);
  throw new ClientError('REFUSED', `the sign-in has expired: run 'daybook login --url ${(signIn?.urls ?? urls).join(',')}'`);
}

function isDue(signIn: SignIn | undefined): boolean {
  return signIn?.session.refreshToken !== undefined && Date.now() >= signIn.session.renewAtMs;
}
