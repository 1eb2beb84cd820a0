import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { useSettled } from '../../lib/debounce';
import { plural } from '../../lib/format';
import { useMayOpen } from '../../lib/pages';
import { Notes } from '../../ui/States';
import { Text } from '../../ui/Text';
import { trimName } from './names';

/** A name in a table. Other tools accept one with a space at its end, which must not look like the real one. */
export function Name({ value }: { value: string }): ReactNode {
  return <><Text value={value} />{value !== trimName(value) && <> <span className="tag">stray space</span></>}</>;
}

interface Known {
  has_password: boolean;
  acls: number;
}

/** Returns what the cluster knows under a user's name, or undefined while that is unknown. */
function useKnown(name: string): Known | undefined {
  const settled = useSettled(name);
  const enabled = useMayOpen()('security/users') && settled !== '';
  const { data } = useGet<Known>('/user/name', { name: settled }, { enabled });
  return settled === name ? data : undefined;
}

/** Warns if no user has a name. That may be right, because only users with a password are listed. */
export function UnknownUser({ name }: { name: string }): ReactNode {
  if (useKnown(name)?.has_password !== false) return null;

  const note = `no user ${name} has a password. Check the spelling, unless that user logs in with a certificate, a token ` +
    "or a password from a node's file";
  return <Notes notes={[note]} />;
}

/** Warns if a new user would get the ACLs that name it already. */
export function InheritedAcls({ name }: { name: string }): ReactNode {
  const known = useKnown(name);
  if (!known || known.has_password || known.acls === 0) return null;

  return <Notes notes={[`the new user gets ${plural(known.acls, 'ACL')} that the cluster already has for the name ${name}`]} />;
}
