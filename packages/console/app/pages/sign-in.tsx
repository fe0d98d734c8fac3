import { useQuery } from '@tanstack/react-query';
import { type FormEvent, type ReactElement, useState } from 'react';
import type { Provider } from '../../src/open-id.ts';
import { brokerUrl } from '../api/broker-url.ts';
import { hasCredentials, keepToken, signIn } from '../api/credentials.ts';
import { call } from '../api/rest.ts';
import { Failure } from '../ui/parts.tsx';

interface SignInProps {
  /** The broker's response to the current credentials, or to their absence. */
  refusal: Error;
  /** Why the return from the provider has failed. */
  signInFailure: Error | null;
}

/** Offers the OpenID provider, if the broker has one, and a field for a token. */
export function SignIn({ refusal, signInFailure }: SignInProps): ReactElement {
  const { data: provider, isFetched } = useQuery({
    queryKey: ['sign-in'],
    queryFn: ({ signal }) => call<Provider>('/admin/v2/tokens/sign-in', { signal }),
  });
  const [failure, setFailure] = useState(signInFailure);
  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault();
    const token = String(new FormData(event.currentTarget).get('token')).trim();
    // A browser refuses to send other characters in a header.
    if (!/^[!-~]+$/.test(token)) {
      setFailure(new Error('This is not a token: it has spaces or special characters.'));
      return;
    }
    const refused = (error: Error): void => setFailure(new Error(`The token was not accepted: ${error.message}`));
    // A token that is too long for a header would make every later request fail.
    call('/console/settings', { token }).then(() => {
      keepToken(token);
      // The page may still hold the data of a user whose token has expired.
      location.reload();
    }, refused);
  };
  if (!isFetched) return <main className="alone" aria-busy />;
  return (
    <main className="alone">
      <form onSubmit={submit} className="panel sign-in">
        <img src={brokerUrl('/console/icon.svg')} alt="" width="40" height="40" />
        <h1>Daybook</h1>
        <p>This broker requires authentication. Your token is kept only in this tab, until you close it.</p>
        <Failure error={failure ?? (hasCredentials() ? new Error(refusal.message) : null)} />
        {provider !== undefined && (
          <button type="button" className="button primary" onClick={() => void signIn(provider).catch(setFailure)}>
            Sign in
          </button>
        )}
        <label className="field">
          <span>Token</span>
          <input name="token" type="password" required autoComplete="off" spellCheck={false} />
          <small>
            To create a token: <code>daybook tokens create NAME</code>
          </small>
        </label>
        <button type="submit" className={provider === undefined ? 'button primary' : 'button'}>
          {provider === undefined ? 'Sign in' : 'Continue'}
        </button>
      </form>
    </main>
  );
}
