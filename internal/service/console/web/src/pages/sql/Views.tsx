import type { ReactNode } from 'react';
import { post, useGet, type List } from '../../lib/api';
import { bytes, count, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Code, Status, Text } from '../../ui/Text';
import { quoted, useSQLCommand } from './api';

/** A view. The fields after materialized are zero for a plain one. */
interface Row {
  name: string;
  statement: string;
  materialized: boolean;
  topic: string;
  state: string;
  building: boolean;
  /** It is negative if it is unknown. */
  lag: number;
  stateBytes: number;
  rowErrors: number;
  /** Why it has failed, or the error of one row, or ''. */
  error: string;
  version: string;
}

function State({ row }: { row: Row }): ReactNode {
  if (!row.materialized) return <span className="muted">Not materialized</span>;
  if (row.state === 'ERROR') return <Status tone="error">Failed</Status>;
  if (row.state === 'PAUSED') return <Status tone="muted">Paused</Status>;
  if (row.rowErrors > 0) return <Status tone="error">{plural(row.rowErrors, 'row')} with errors</Status>;
  if (row.building) return <Status tone="muted">Building</Status>;

  return row.state === 'RUNNING' ? <Status tone="good">Running</Status> : <Status tone="muted">Unknown</Status>;
}

function isMeasured(row: Row): boolean {
  return row.materialized && row.state !== 'PAUSED';
}

function describe(row: Row): string {
  return href(['sql'], { q: `DESCRIBE ${quoted(row.name)} EXTENDED;` });
}

function Drop({ row }: { row: Row }): ReactNode {
  const command = useSQLCommand();
  const kind = row.materialized ? 'MATERIALIZED VIEW' : 'VIEW';
  const loss = row.materialized
    ? `The view, its state and its topic ${row.topic} are deleted. Its inputs stay.`
    : 'The definition of the view is deleted. Its inputs stay.';

  const run = async (seen: string): Promise<string> => {
    await post('/sql/views/drop', { name: row.name, seen });
    return `Dropped ${row.name}.`;
  };

  return (
    <ActionButton action="/sql/views/drop" topics={row.materialized ? [row.topic] : []}
      label="Drop" name={`Drop ${oneLine(row.name)}`} kind="small">
      {(close) => (
        <ActionDialog title={`Drop view ${row.name}`} submit="Drop" run={run} version={row.version} onClose={close}
          command={command(`DROP ${kind} ${quoted(row.name)}`)} loss={loss} confirm={row.materialized ? row.name : undefined}>
          <Code text={row.statement} />
        </ActionDialog>
      )}
    </ActionButton>
  );
}

const columns: Column<Row>[] = [
  { title: 'View', cell: (row) => <Link to={describe(row)}><Text value={row.name} /></Link> },
  { title: 'State', cell: (row) => <State row={row} /> },
  { title: 'Lag', kind: 'number', cell: (row) => (isMeasured(row) && row.lag >= 0 ? count(row.lag) : unknown) },
  { title: 'State size', kind: 'number', cell: (row) => (isMeasured(row) ? bytes(row.stateBytes) : unknown) },
  {
    title: 'Topic',
    cell: (row) => row.materialized && <Link to={href(['topics', row.topic])}><Text value={row.topic} /></Link>,
  },
  {
    title: 'Statement',
    kind: 'text',
    cell: (row) => (
      <>
        <p className="mono"><Text value={row.statement} /></p>
        {row.error !== '' && <Status tone="error">{oneLine(row.error)}</Status>}
      </>
    ),
  },
  { title: 'Actions', kind: 'actions', cell: (row) => <Drop row={row} /> },
];

const example = 'CREATE MATERIALIZED VIEW totals AS SELECT region, count(*) AS orders FROM orders GROUP BY region;';

/** The plain and materialized views of the SQL server. */
export function Views(): ReactNode {
  const params = useListParams();
  const command = useSQLCommand();
  return (
    <Loaded query={useGet<List<Row>>('/sql/views', params, { keep: true, every: 3000 })}>
      {({ items, total }) => (
        <>
          <div className="row"><Filter label="Filter views" /></div>
          {total > 0 && <Table label="Views" columns={columns} rows={items} rowKey={(row) => row.name} />}
          {total === 0 && params.filter !== '' && <Empty title="No view matches the filter" />}
          {total === 0 && params.filter === '' && (
            <Empty title="No views yet" text="A materialized view keeps the result of a query up to date."
              command={command(example)}>
              <Link className="button" to={href(['sql'], { q: example })}>Write a view</Link>
            </Empty>
          )}
          <Pager total={total} />
        </>
      )}
    </Loaded>
  );
}
