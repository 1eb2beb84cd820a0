import { useState, type ReactNode } from 'react';
import { post, useGet, type List, type Query } from '../../lib/api';
import { klamm } from '../../lib/command';
import { plural } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field, Select, type Choices } from '../../ui/Field';
import { UnknownUser } from './Name';
import { hostOf, joinResource, splitResource, trimName, userName } from './names';
import './security.css';

/** The kinds of resources. */
export const kinds: Choices = [
  ['topic', 'Topic'], ['group', 'Group'], ['txn', 'Transactional id'], ['cluster', 'Cluster'], ['token', 'Delegation token'], ['user', 'User'],
];

/** Returns the operations that a kind of resource has, and the request for them. */
export function useOperations(kind: string): [operations: string[], query: Query<unknown>] {
  const query = useGet<Record<string, string[]>>('/acls/operations');
  return [new Map(Object.entries(query.data ?? {})).get(kind) ?? [], query];
}

/** Returns the name of the one user that a principal stands for, or ''. */
function userOf(principal: string): string {
  const name = userName(principal);
  return name === '*' || (name === principal && name.includes(':')) ? '' : name;
}

/** What the dialog of a GrantButton begins with. */
export interface Grant {
  principal?: string;
  operation?: string;
  resource?: string;
}

function GrantDialog({ start, onClose }: { start: Grant; onClose: () => void }): ReactNode {
  const [firstKind, firstName] = splitResource(start.resource ?? 'topic:');
  const [typedPrincipal, setPrincipal] = useState(start.principal ?? '');
  const [kind, setKind] = useState(firstKind);
  const [name, setName] = useState(firstName);
  const [ticked, setTicked] = useState(start.operation ? [start.operation] : []);
  const [permission, setPermission] = useState('allow');
  const [typedHost, setHost] = useState('');
  const [ofKind, query] = useOperations(kind);

  const principal = trimName(typedPrincipal);
  const host = hostOf(typedHost);
  const offered = [...ofKind, 'all'];
  const operations = offered.filter((operation) => ticked.includes(operation));
  const [resource, deny] = [joinResource(kind, name), permission === 'deny'];

  const run = async (): Promise<string> => {
    const { total } = await post<List<never>>('/acls/grant', { principal, operations, resources: [resource], host, deny });
    return `Added ${plural(total, 'ACL')}.`;
  };
  const words = [principal || 'PRINCIPAL', operations.join(',') || 'OPERATION', joinResource(kind, name || 'NAME')];
  return (
    <ActionDialog title="Add ACL" submit="Add" command={klamm('acl grant', words, { from: host, deny })} run={run} onClose={onClose}
      needs={[query]} loss={deny ? 'A denial takes effect at once, and wins over everything that is allowed.' : undefined}>
      <div className="row">
        <Field label="Principal" required value={typedPrincipal} onChange={setPrincipal}
          hint="A user's name, Group:NAME, or * for everybody" />
        <Select label="Permission" value={permission} onChange={setPermission} choices={[['allow', 'Allow'], ['deny', 'Deny']]} />
      </div>
      <UnknownUser name={userOf(principal)} />
      <div className="row">
        <Select label="Resource" value={kind} onChange={setKind} choices={kinds} />
        {kind !== 'cluster' && <Field label="Name" required value={name} onChange={setName} hint="End it with * to match a prefix" />}
      </div>
      <fieldset className="ticks">
        <legend>Operations</legend>
        {offered.map((operation) => (
          <Checkbox key={operation} label={operation} checked={ticked.includes(operation)}
            onChange={(on) => setTicked(on ? [...ticked, operation] : ticked.filter((other) => other !== operation))} />
        ))}
      </fieldset>
      <Field label="From" placeholder="Anywhere" value={typedHost} onChange={setHost} hint="An IP address, or a range such as 10.1.0.0/16" />
    </ActionDialog>
  );
}

/** Opens the dialog that adds ACLs. */
export function GrantButton({ kind, ...start }: Grant & { kind?: 'primary' }): ReactNode {
  return (
    <ActionButton action="/acls/grant" label="Add ACL" kind={kind}>
      {(close) => <GrantDialog start={start} onClose={close} />}
    </ActionButton>
  );
}
