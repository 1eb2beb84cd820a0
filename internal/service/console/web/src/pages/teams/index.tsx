import type { ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { bytes, count, duration, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Command } from '../../ui/Command';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';
import { Gauge } from '../nodes/node';

type Resource = 'produce_byte_rate' | 'consume_byte_rate' | 'storage_bytes' | 'partitions';

/** A usage is null if it is unknown, and a limit if there is none. */
interface Team extends Record<Resource | `${Resource}_limit`, Int64 | null> {
  team: string;
  prefix: string;
  topics: number;
  max_retention_ms: Int64 | null;
  groups: string[];
  notes: string[];
}

function usageColumn(title: string, resource: Resource, format: (n: Int64) => string): Column<Team> {
  const cell = (team: Team): ReactNode => {
    const [used, limit] = [team[resource], team[`${resource}_limit`]];
    const text = used === null ? unknown : format(used);
    if (limit === null) return text;
    if (used === null) return <>{text} <span className="muted">of {format(limit)}</span></>;

    const fraction = Number(used) / Number(limit);
    return (
      <Gauge fraction={fraction} tone={fraction >= 1 ? 'error' : fraction >= 0.85 ? 'warning' : undefined}>
        <span>{text} <span className="muted">of {format(limit)}</span></span>
      </Gauge>
    );
  };
  return { title, cell };
}

const columns: Column<Team>[] = [
  { title: 'Team', cell: (team) => <Text value={team.team} /> },
  { title: 'Member groups', kind: 'text', cell: ({ groups }) => groups.length > 0 && <Text value={groups.join('; ')} /> },
  {
    title: 'Topics',
    cell: (team) => <Link to={href(['topics'], { filter: `${team.prefix}*` })}>{plural(team.topics, 'topic')}</Link>,
  },
  usageColumn('Produce', 'produce_byte_rate', (n) => `${bytes(n)}/s`),
  usageColumn('Consume', 'consume_byte_rate', (n) => `${bytes(n)}/s`),
  usageColumn('Storage', 'storage_bytes', bytes),
  usageColumn('Partitions', 'partitions', count),
  {
    title: 'Longest retention', kind: 'number',
    cell: ({ max_retention_ms: ms }) => <Amount text={ms === null ? 'any' : duration(Number(ms) / 1000)} />,
  },
];

/** The teams, with what they use of their limits. */
export default function Teams(): ReactNode {
  const params = useListParams();
  const teams = useGet<List<Team>>('/teams', params, { every: 3000, keep: true });
  const none = params.filter !== '' ? <Empty title="No team matches" /> : (
    <Empty title="No teams yet" command="klamm team create payments"
      text="A team has a login, the topics with its prefix, and limits for the whole cluster." />
  );
  return (
    <Page title="Teams" facts={teams.data && plural(teams.data.total, 'team')}>
      <Loaded query={teams}>
        {({ items, total }) => (
          <>
            <div className="row"><Filter label="Filter teams" /></div>
            <Notes notes={items.flatMap(({ team, notes }) => notes.map((note) => `Team ${team}: ${note}`))} />
            {total === 0 ? none : <Table label="Teams" columns={columns} rows={items} rowKey={(team) => team.team} />}
            <Pager total={total} />
            {total > 0 && <Command line="klamm team list" />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
