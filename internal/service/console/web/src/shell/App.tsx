import { useState, type ReactNode } from 'react';
import { useGet } from '../lib/api';
import { SessionContext, type Session } from '../lib/session';
import { Login } from './Login';
import { Shell } from './Shell';

/** The whole console. Its regular request for the session also notices a lost connection on pages that poll nothing. */
export function App({ loginError }: { loginError: unknown }): ReactNode {
  const { data: session, error } = useGet<Session>('/session', {}, { every: 5000 });
  const [failed, setFailed] = useState(loginError);
  if (session?.logged_in && failed !== undefined) setFailed(undefined);

  if (!session) return error && <main className="login"><p role="alert">The console's server does not answer. Trying again…</p></main>;
  return <SessionContext value={session}>{session.logged_in ? <Shell /> : <Login failed={failed} />}</SessionContext>;
}
