import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { bytes, count, listed, plural, timeToSecond, unknown } from '../../lib/format';
import { Link } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { Page } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Text } from '../../ui/Text';
import { Create } from './Create';
import { OneTable } from './OneTable';
import { State } from './State';
import { hrefOf, useTableCommand, type Row } from './api';

function problemOf(row: Row): ReactNode {
  const [line] = (row.error ?? row.unknown ?? '').split('\n');
  return line ? <Text value={line} /> : unknown;
}

const columns: Column<Row>[] = [
  { title: 'Table', cell: (row) => <Link to={hrefOf(row)}><Text value={row.name} /></Link> },
  { title: 'State', cell: (row) => <State table={row} /> },
  { title: 'Topics', cell: (row) => <Text value={listed(row.topics)} /> },
  { title: 'Rows', kind: 'number', cell: (row) => count(row.stored?.rows) },
  { title: 'Size', kind: 'number', cell: (row) => bytes(row.stored?.bytes) },
  { title: 'Lag', kind: 'number', cell: (row) => count(row.lag) },
  { title: 'Committed', cell: (row) => timeToSecond(row.stored?.committed) },
  { title: 'Problem', cell: problemOf },
];

function Tables(): ReactNode {
  const params = useListParams();
  const command = useTableCommand();
  const tables = useGet<List<Row>>('/tables', params, { keep: true, every: 10_000 }); // each list reads the stores

  return (
    <Page title="Tables" facts={tables.data && plural(tables.data.total, 'table')} actions={tables.data && <Create primary />}>
      <Loaded query={tables}>
        {({ items, total }) => (
          <>
            <div className="row"><Filter label="Filter tables" /></div>
            {total > 0 && <Table label="Tables" columns={columns} rows={items} rowKey={(row) => `${row.name} ${row.connector}`} />}
            {total === 0 && params.filter !== '' && <Empty title="No table matches the filter" />}
            {total === 0 && params.filter === '' && (
              <Empty title="No tables yet" text="An Iceberg table keeps a topic as files for Spark, DuckDB and PyIceberg."
                command={command('create', ['orders'])}>
                <Create />
              </Empty>
            )}
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** The Iceberg tables of the Connect worker, or one of them. */
export default function TablesPage({ path: [name] }: PageProps): ReactNode {
  return name === undefined ? <Tables /> : <OneTable key={name} name={name} />;
}
