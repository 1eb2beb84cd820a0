import type { ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, duration, listed, plural } from '../../lib/format';
import { Link, href } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Stops } from '../../ui/Stops';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';
import { GroupName } from '../groups/GroupTable';
import { Lag, useVerdicts } from '../groups/Verdict';
import { Application } from './Application';
import { State } from './State';

interface Row {
  name: string;
  query: string;
  views: string[];
  state: string;
  unknown_partitions: string[] | null;
  members: number;
  internal_topics: number;
  lag: Int64 | null;
  lag_seconds: number | null;
}

function ApplicationTable({ rows }: { rows: Row[] }): ReactNode {
  const verdictOf = useVerdicts(rows.map((row) => row.name));
  const columns: Column<Row>[] = [
    {
      title: 'Application',
      cell: (row) => (
        <>
          <Link to={href(['streams', row.name])}><GroupName group={row.name} query={row.query} /></Link>
          {row.views.length > 0 && <span className="muted"> runs <Text value={listed(row.views)} /></span>}
        </>
      ),
    },
    { title: 'State', cell: (row) => <State state={row.state} verdict={verdictOf(row.name)} /> },
    { title: 'Members', kind: 'number', cell: (row) => count(row.members) },
    { title: 'Internal topics', kind: 'number', cell: (row) => count(row.internal_topics) },
    {
      title: 'Lag', kind: 'number', hint: 'Unread records',
      cell: (row) => <Lag lag={row.lag} without={row.unknown_partitions} />,
    },
    {
      title: 'Lag in time', kind: 'number', hint: 'The age of the oldest unread record',
      cell: (row) => <Amount text={duration(row.lag_seconds)} />,
    },
  ];
  return <Table label="Applications" columns={columns} rows={rows} rowKey={(row) => row.name} />;
}

const whatAppears = 'Programs that use Kafka Streams or the Go package streams appear here once they run. '
  + 'So do persistent SQL queries.';

function Applications(): ReactNode {
  const params = useListParams();
  const applications = useGet<List<Row>>('/applications', params, { keep: true, every: 5000 });
  return (
    <Page title="Streams" facts={applications.data && plural(applications.data.total, 'application')}>
      <Stops kinds={['application', 'flow']} />
      <Loaded query={applications}>
        {({ items, total, notes }) => (
          <>
            <div className="row"><Filter label="Filter applications" /></div>
            <Notes notes={notes} />
            {total > 0 && <ApplicationTable rows={items} />}
            {total === 0 && params.filter !== '' && <Empty title="No application matches the filter" />}
            {total === 0 && params.filter === '' && (
              <Empty title="No applications yet" command={klamm('streams list')} text={whatAppears}>
                <Link className="button" to={href(['sql'])}>Write a query</Link>
              </Empty>
            )}
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** The stream processing applications, or one of them. */
export default function Streams({ path: [name, tab] }: PageProps): ReactNode {
  return name === undefined ? <Applications /> : <Application name={name} tab={tab} />;
}
