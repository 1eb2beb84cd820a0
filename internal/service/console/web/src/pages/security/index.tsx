import type { ReactNode } from 'react';
import { useMayOpen, usePagesKnown } from '../../lib/pages';
import type { PageProps } from '../../shell/sections';
import { Page, Tabs } from '../../ui/Page';
import { Empty, Skeleton } from '../../ui/States';
import { Filter } from '../../ui/Table';
import { AclList } from './Acls';
import { Explain } from './Explain';
import { GrantButton } from './Grant';
import { SetQuotaButton } from './QuotaActions';
import { Quotas } from './Quotas';
import { CreateUserButton, UserPage, Users } from './Users';

interface View {
  label: string;
  facts: string;
  action?: ReactNode;
  content: ReactNode;
}

const views = new Map<string, View>([
  ['users', {
    label: 'Users', facts: 'Who can log in with a password',
    action: <CreateUserButton />, content: <Users />,
  }],
  ['acls', {
    label: 'ACLs',
    facts: 'Who may do what. A denial wins over a permission.',
    action: <GrantButton kind="primary" />,
    content: <><Filter label="Filter ACLs" /><AclList /></>,
  }],
  ['quotas', {
    label: 'Quotas', facts: 'How much a client may use of each node',
    action: <SetQuotaButton />, content: <Quotas />,
  }],
  ['explain', {
    label: 'Why was access denied?', facts: 'Decides as the brokers do, and gives the reason',
    content: <Explain />,
  }],
]);

/** Users, ACLs and quotas. A user's own page has the principal in its path. */
export default function Security({ path: [asked] }: PageProps): ReactNode {
  const mayOpen = useMayOpen();
  const offered = [...views].filter(([key]) => mayOpen(`security/${key}`));
  const known = usePagesKnown();
  if (asked === undefined && !known) return <Skeleton />;

  const id = asked ?? offered[0]?.[0] ?? 'users';
  if (id.startsWith('User:')) return <UserPage principal={id} />;
  const view = views.get(id);
  return (
    <Page title="Security" facts={view?.facts} actions={view?.action}>
      <Tabs base={['security']} current={id} tabs={offered.map(([key, { label }]) => [key, label])} />
      {view?.content ?? <Empty title="There is no such view" />}
    </Page>
  );
}
