import type { ReactNode } from 'react';
import { count, duration } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Table } from '../../ui/Table';
import { Amount, Status, Text } from '../../ui/Text';
import type { GroupSummary } from './group';

/** The state of a group. */
export function GroupState({ state }: { state: string }): ReactNode {
  const tone = state === 'Stable' ? 'good' : ['Empty', 'Dead', ''].includes(state) ? 'muted' : 'warning';
  return <Status tone={tone}>{state.replace(/(?<=[a-z])[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`) || 'Unknown'}</Status>;
}

/** Groups with their lag. With sortable, the titles change the URL's parameter sort. */
export function GroupTable({ rows, sortable }: { rows: GroupSummary[]; sortable?: boolean }): ReactNode {
  return (
    <Table label="Groups" rows={rows} rowKey={(row) => row.group} columns={[
      { title: 'Group', sort: sortable ? 'name' : undefined, cell: (row) => <Link to={href(['groups', row.group])}><Text value={row.group} /></Link> },
      { title: 'Lag in records', kind: 'number', sort: sortable ? 'lag' : undefined, cell: (row) => count(row.lag) },
      { title: 'Lag in time', kind: 'number', hint: 'The age of the oldest unread record', cell: (row) => <Amount text={duration(row.lag_seconds)} /> },
      { title: 'Members', kind: 'number', cell: (row) => count(row.members) },
      { title: 'State', cell: (row) => <GroupState state={row.state} /> },
      { title: 'Type', cell: (row) => row.type || 'classic' },
    ]} />
  );
}
