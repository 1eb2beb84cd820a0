import { createContext, useContext } from 'react';

/** The cluster and the user. */
export interface Session {
  cluster: string;
  colour: string;
  requires_login: boolean;
  logged_in: boolean;
  /** Whether users can log in at an OpenID Connect provider. */
  openid: boolean;
  /** Whether they cannot log in otherwise. */
  openid_required: boolean;
  /** Whether this browser had a session that is over. */
  ended: boolean;
  user: string;
  /** The provider's name for the user, or ''. */
  person: string;
  brokers: string;
  read_only: boolean;
  version: string;
  /** The URLs of the other services; '' if one is off. */
  registry: string;
  connect: string;
  sql: string;
  /** The formats of keys and values without a schema id, and the file that has those for Protobuf. */
  formats: string[];
  descriptors: string;
  /** All clusters of this console, or null if it has only one. */
  clusters: { name: string; path: string }[] | null;
}

/** Holds the session for useSession. */
export const SessionContext = createContext<Session | undefined>(undefined);

/** Returns the current session. */
export function useSession(): Session {
  const session = useContext(SessionContext);
  if (!session) throw new Error('useSession needs a SessionContext');
  return session;
}
