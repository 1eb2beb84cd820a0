import { useState, type FormEvent, type ReactNode } from 'react';
import { post, queries } from '../lib/api';
import { useSession } from '../lib/session';
import { oneLine } from '../lib/text';
import { Checkbox, Field } from '../ui/Field';
import { Failure } from '../ui/States';
import { Clusters } from './Clusters';
import logo from './logo.svg';

/** Asks for the credentials of a user of the cluster. The URL stays, so the view that was asked for follows. */
export function Login(): ReactNode {
  const { cluster } = useSession();
  const [user, setUser] = useState('');
  const [password, setPassword] = useState('');
  const [token, setToken] = useState<string>();
  const [error, setError] = useState<unknown>();
  const submit = async (event: FormEvent): Promise<void> => {
    event.preventDefault();
    setError(undefined);
    try {
      await post('/login', token === undefined ? { user, password } : { token });
      await queries.resetQueries(); // they may hold what another user has seen
    } catch (caught) {
      setError(caught);
    }
  };
  return (
    <main className="login">
      <form className="stack" onSubmit={(event) => void submit(event)}>
        <img src={logo} alt="" width={32} height={32} />
        <h1>Log in to {oneLine(cluster)}</h1>
        <Clusters />
        {token === undefined ? (
          <>
            <Field label="User" value={user} onChange={setUser} autoComplete="username" required />
            <Field label="Password" type="password" value={password} onChange={setPassword} autoComplete="current-password" required />
          </>
        ) : (
          <Field label="Token" type="password" value={token} onChange={setToken} required />
        )}
        <Checkbox label="Use an OAuth token" checked={token !== undefined} onChange={(on) => setToken(on ? '' : undefined)} />
        {error !== undefined && <Failure error={error} />}
        <button type="submit" className="primary">Log in</button>
      </form>
    </main>
  );
}
