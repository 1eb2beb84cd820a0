import { useState, type FormEvent, type ReactNode } from 'react';
import { post, queries } from '../lib/api';
import { useSession } from '../lib/session';
import { oneLine } from '../lib/text';
import { Checkbox, Field } from '../ui/Field';
import { Failure } from '../ui/States';
import { Clusters } from './Clusters';
import logo from './logo.svg';
import { beginLogin } from './openid';

/** Asks for credentials, or leads to the provider. The URL stays, so the view that was asked for follows. */
export function Login({ failed }: { failed: unknown }): ReactNode {
  const { cluster, openid, openid_required: required, ended } = useSession();
  const [atProvider, setAtProvider] = useState(openid);
  const [user, setUser] = useState('');
  const [password, setPassword] = useState('');
  const [token, setToken] = useState<string>();
  const [error, setError] = useState(failed);
  const submit = async (event: FormEvent): Promise<void> => {
    event.preventDefault();
    setError(undefined);
    try {
      if (atProvider) return await beginLogin();

      await post('/login', token === undefined ? { user, password } : { token });
      await queries.resetQueries(); // they may hold what another user has seen
    } catch (caught) {
      setError(caught);
    }
  };
  const switchMethod = (): void => {
    setAtProvider(!atProvider);
    setError(undefined);
  };

  const fields = (
    <>
      {token === undefined ? (
        <>
          <Field label="User" value={user} onChange={setUser} autoComplete="username" required />
          <Field label="Password" type="password" value={password} onChange={setPassword}
            autoComplete="current-password" required />
        </>
      ) : (
        <Field label="Token" type="password" value={token} onChange={setToken} required />
      )}
      <Checkbox label="Use an OAuth token" checked={token !== undefined} onChange={(on) => setToken(on ? '' : undefined)} />
    </>
  );
  return (
    <main className="login">
      <form className="stack" onSubmit={(event) => void submit(event)}>
        <img src={logo} alt="" width={32} height={32} />
        <h1>Log in to {oneLine(cluster)}</h1>
        <Clusters />
        {ended && <p className="muted">Your session has ended.</p>}
        {!atProvider && fields}
        {error !== undefined && <Failure error={error} />}
        <button type="submit" className="primary">{atProvider ? 'Log in with single sign-on' : 'Log in'}</button>
        {openid && !required && (
          <button type="button" onClick={switchMethod}>{atProvider ? 'Use a password' : 'Use single sign-on'}</button>
        )}
      </form>
    </main>
  );
}
