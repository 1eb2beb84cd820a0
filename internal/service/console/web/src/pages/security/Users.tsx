import { useState, type ReactNode } from 'react';
import { post, useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count } from '../../lib/format';
import { Link, href, navigate } from '../../lib/router';
import { useSession } from '../../lib/session';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field } from '../../ui/Field';
import { Page, Section } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { AclList } from './Acls';
import { GrantButton } from './Grant';
import { InheritedAcls, Name } from './Name';
import { userName } from './names';

interface User {
  user: string;
  principal: string;
  mechanisms: string[];
  iterations: number;
}

/** Creates a user, or changes the password of an existing one. The command asks for the password, so it never shows it. */
function PasswordDialog({ existing, onClose }: { existing?: User; onClose: () => void }): ReactNode {
  const [typedName, setName] = useState('');
  const name = existing?.user ?? userName(typedName);
  const [password, setPassword] = useState('');
  const [repeated, setRepeated] = useState('');
  const own = useSession().user === name;
  const run = async (): Promise<string> => {
    if (password !== repeated) throw new Error('the two passwords differ');
    await post(existing ? '/users/password' : '/users/create', { user: name, password });
    return existing ? `Changed the password of ${name}.` : `Created user ${name}.`;
  };
  const iterations = existing && existing.iterations > 4096 ? existing.iterations : undefined;
  return (
    <ActionDialog title={existing ? `Change the password of ${name}` : 'Create user'} submit={existing ? 'Change password' : 'Create'}
      command={klamm(existing ? 'user passwd' : 'user add', [name || 'NAME'], { iterations })} run={run} onClose={onClose}
      loss={existing && `The old password of ${name} stops working.${own ? ' You will have to log in again.' : ''}`}>
      {!existing && <Field label="Name" required value={typedName} onChange={setName} />}
      {!existing && <InheritedAcls name={name} />}
      <div className="row">
        <Field label="Password" type="password" autoComplete="new-password" required value={password} onChange={setPassword} />
        <Field label="Repeat it" type="password" autoComplete="new-password" required value={repeated} onChange={setRepeated} />
      </div>
    </ActionDialog>
  );
}

/** Opens the dialog that creates a user. */
export function CreateUserButton(): ReactNode {
  return (
    <ActionButton action="/users/create" label="Create user" kind="primary">
      {(close) => <PasswordDialog onClose={close} />}
    </ActionButton>
  );
}

function DeleteDialog({ name, onDeleted, onClose }: { name: string; onDeleted?: () => void; onClose: () => void }): ReactNode {
  const own = useSession().user === name;
  const preview = useGet<{ extent: string; version: string }>('/user/deletion', { name }, { every: 5000 });
  const deletion = preview.isFetchedAfterMount ? preview.data : undefined;

  const run = async (seen: string): Promise<string> => {
    await post('/users/delete', { user: name, seen });
    onDeleted?.();
    return `Deleted user ${name}.`;
  };

  return (
    <ActionDialog title={`Delete user ${name}`} submit="Delete" run={run} onClose={onClose} confirm={name}
      needs={[preview]} disabled={!deletion} version={deletion?.version} command={klamm('user delete', [name], { confirm: name })}
      loss={`${own ? 'You' : name} can no longer log in. On Klamm, the tokens and connections of this user end too.`}>
      {deletion && <p>This deletes {deletion.extent}.</p>}
    </ActionDialog>
  );
}

function UserActions({ user, small }: { user: User; small?: boolean }): ReactNode {
  const name = user.user;
  const leavePage = small ? undefined : (): void => navigate(href(['security']));
  return (
    <>
      <ActionButton action="/users/password"
        label="Change password" name={`Change password of ${name}`} kind={small ? 'small' : undefined}>
        {(close) => <PasswordDialog existing={user} onClose={close} />}
      </ActionButton>
      <ActionButton action="/users/delete" label="Delete" name={`Delete ${name}`} kind={small ? 'small' : 'danger'}>
        {(close) => <DeleteDialog name={name} onDeleted={leavePage} onClose={close} />}
      </ActionButton>
    </>
  );
}

const columns: Column<User>[] = [
  { title: 'User', cell: (user) => <Link to={href(['security', user.principal])}><Name value={user.user} /></Link> },
  { title: 'Mechanisms', cell: (user) => user.mechanisms.join(', ') },
  { title: 'Iterations', kind: 'number', hint: 'How much work it is to check a guess', cell: (user) => count(user.iterations) },
  { title: 'Actions', kind: 'actions', cell: (user) => <UserActions user={user} small /> },
];

/** The users who log in with SCRAM. */
export function Users(): ReactNode {
  const params = useListParams();
  const users = useGet<List<User>>('/users', params, { keep: true, every: 10_000 });
  return (
    <>
      <Filter label="Filter users" />
      <Loaded query={users}>
        {({ items, total }) => {
          if (total === 0 && params.filter !== '') return <Empty title="No user matches the filter" />;
          if (total === 0) {
            return (
              <Empty title="No users yet" text="Users who log in with a certificate, a token or a password from a node's file are not listed."
                command={klamm('user add', ['alice'])}>
                <CreateUserButton />
              </Empty>
            );
          }
          return (
            <>
              <Table label="Users" columns={columns} rows={items} rowKey={(user) => user.user} />
              <Pager total={total} />
            </>
          );
        }}
      </Loaded>
    </>
  );
}

/** One user with the ACLs that name it. */
export function UserPage({ principal }: { principal: string }): ReactNode {
  const name = principal.slice('User:'.length);
  const user = useGet<User>('/user', { name });
  return (
    <Page title={name} facts={user.data && `Logs in with ${user.data.mechanisms.join(' and ')}`} actions={user.data && <UserActions user={user.data} />}>
      <Loaded query={user}>
        {() => (
          <>
            <Section title="ACLs" actions={<GrantButton kind="primary" principal={principal} />}>
              <AclList principal={principal} />
            </Section>
            <p className="muted">
              ACLs for everybody apply too. <Link to={href(['security', 'explain'], { principal })}>Check what this user may do</Link>, or
              see <Link to={href(['security', 'quotas'], { filter: name })}>the quotas</Link>.
            </p>
          </>
        )}
      </Loaded>
    </Page>
  );
}
