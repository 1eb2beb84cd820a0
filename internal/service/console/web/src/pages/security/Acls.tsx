import type { ReactNode } from 'react';
import { post, useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { GrantButton } from './Grant';
import { Name } from './Name';

interface Acl {
  principal: string;
  permission: 'allow' | 'deny';
  operation: string;
  resource: string;
  host: string;
  /** The * at the end of the resource is part of its name. */
  literal: boolean;
}

function revokeCommand({ principal, permission, operation, resource, host, literal }: Acl): string {
  return klamm('acl revoke', [principal, operation, resource], { from: host !== '*' && host, deny: permission === 'deny', literal });
}

function RevokeButton({ acl }: { acl: Acl }): ReactNode {
  const what = acl.operation === 'all' ? `do everything to ${acl.resource}` : `${acl.operation} ${acl.resource}`;
  const rule = `${acl.principal} ${acl.permission === 'allow' ? 'may' : 'may not'} ${what}${acl.host === '*' ? '' : ` from ${acl.host}`}`;
  const run = async (): Promise<string> => {
    await post('/acls/revoke', acl);
    return `Removed: ${rule}.`;
  };
  return (
    <ActionButton action="/acls/revoke" label="Revoke" name={`Revoke: ${rule}`} kind="small">
      {(close) => (
        <ActionDialog title="Revoke ACL" submit="Revoke" command={revokeCommand(acl)} run={run} onClose={close}
          loss={`This rule ends at once, also for open connections: ${rule}.`} />
      )}
    </ActionButton>
  );
}

const columns: Column<Acl>[] = [
  { title: 'Principal', kind: 'text', cell: (acl) => <Name value={acl.principal} /> },
  { title: 'Permission', cell: (acl) => (acl.permission === 'allow' ? <Status tone="good">Allow</Status> : <Status tone="error">Deny</Status>) },
  { title: 'Operation', cell: (acl) => acl.operation },
  {
    title: 'Resource',
    kind: 'text',
    cell: (acl) => <><span className="mono"><Name value={acl.resource} /></span> {acl.literal && <span className="tag">exact name</span>}</>,
  },
  { title: 'From', cell: (acl) => (acl.host === '*' ? <span className="muted">anywhere</span> : <Text value={acl.host} />) },
  { title: 'Actions', kind: 'actions', cell: (acl) => <RevokeButton acl={acl} /> },
];

/** The ACLs that match the URL's filter. principal keeps those that name it, and resource those that apply to it. */
export function AclList({ principal, resource }: { principal?: string; resource?: string }): ReactNode {
  const params = useListParams();
  const acls = useGet<List<Acl>>('/acls', { ...params, principal, resource }, { keep: true, every: 10_000 });
  return (
    <Loaded query={acls}>
      {({ items, total }) => {
        if (total === 0 && params.filter !== '') return <Empty title="No ACL matches the filter" />;
        if (total === 0 && (principal || resource)) return <Empty title={principal ? 'No ACL names this user' : 'No ACL applies here'} />;
        if (total === 0) {
          return (
            <Empty title="No ACLs yet" text="Only super users may do anything, unless the cluster is open to everyone."
              command={klamm('acl grant', ['alice', 'read', 'topic:orders'])}>
              <GrantButton kind="primary" />
            </Empty>
          );
        }
        return (
          <>
            <Table label="ACLs" columns={columns} rows={items} rowKey={(acl) => JSON.stringify(acl)} />
            <Pager total={total} />
          </>
        );
      }}
    </Loaded>
  );
}
