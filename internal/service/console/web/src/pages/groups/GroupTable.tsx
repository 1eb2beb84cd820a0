import type { ReactNode } from 'react';
import { count, duration } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Table } from '../../ui/Table';
import { Amount, Status, Text } from '../../ui/Text';
import { Lag, Verdict, useVerdicts } from './Verdict';
import type { GroupSummary } from './group';

/** The state of a group's membership. It is never green, because a stable group can be stuck. */
export function GroupState({ state }: { state: string }): ReactNode {
  const text = state.replace(/(?<=[a-z])[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`) || 'Unknown';
  return ['Stable', 'Empty', 'Dead', ''].includes(state) ? text : <Status tone="warning">{text}</Status>;
}

/** The name of a group, or of the SQL query that runs as it. */
export function GroupName({ group, query }: { group: string; query?: string }): ReactNode {
  return query ? <><Text value={query} /> <span className="tag">query</span></> : <Text value={group} />;
}

/** Groups with their lag. With sortable, the titles change the URL's parameter sort. */
export function GroupTable({ rows, sortable }: { rows: GroupSummary[]; sortable?: boolean }): ReactNode {
  const verdictOf = useVerdicts(rows.map((row) => row.group));
  return (
    <Table label="Groups" rows={rows} rowKey={(row) => row.group} columns={[
      {
        title: 'Group', sort: sortable ? 'name' : undefined,
        cell: (row) => <Link to={href(['groups', row.group])}><GroupName group={row.group} query={row.query} /></Link>,
      },
      { title: 'Progress', cell: (row) => <Verdict of={verdictOf(row.group)} /> },
      {
        title: 'Lag in records', kind: 'number', sort: sortable ? 'lag' : undefined,
        cell: (row) => <Lag lag={row.lag} without={row.unknown_partitions} />,
      },
      {
        title: 'Lag in time', kind: 'number', hint: 'The age of the oldest unread record',
        cell: (row) => <Amount text={duration(row.lag_seconds)} />,
      },
      { title: 'Members', kind: 'number', cell: (row) => count(row.members) },
      { title: 'State', cell: (row) => <GroupState state={row.state} /> },
      { title: 'Type', cell: (row) => row.type || 'classic' },
    ]} />
  );
}
