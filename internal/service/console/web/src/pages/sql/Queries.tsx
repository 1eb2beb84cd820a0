import type { ReactNode } from 'react';
import { post, useGet, type List } from '../../lib/api';
import { Link, href } from '../../lib/router';
import { oneLine, sentence } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import type { Cause } from '../../ui/Explanation';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Code, Status, Text, type Tone } from '../../ui/Text';
import { useVerdicts, type Found } from '../groups/Verdict';
import { Running } from '../streams/State';
import { quoted, useSQLCommand } from './api';

interface Row {
  id: string;
  state: string;
  sink: string;
  topic: string;
  error: string;
  /** Why the results may be incomplete, as in 'has dropped 2 rows', or ''. */
  trouble: string;
  statement: string;
  /** The group that runs it, or '' if that is not known. */
  group: string;
  /** The materialized view that it keeps, or ''. */
  view: string;
  version: string;
}

const states: Record<string, [Tone, string]> = { PAUSED: ['muted', 'Paused'], ERROR: ['error', 'Failed'] };

const effects = {
  Pause: 'The query keeps its state and its offsets, and processes nothing until you resume it.',
  Resume: 'The query goes on where it was.',
  Terminate: '',
};

function Control({ row, verb }: { row: Row; verb: keyof typeof effects }): ReactNode {
  const command = useSQLCommand();
  const run = async (seen: string): Promise<string> => {
    await post('/sql/queries/control', { id: row.id, verb: verb.toUpperCase(), seen });
    return `${verb}d ${row.id}.`;
  };
  return (
    <ActionButton action="/sql/queries/control" on={row.topic}
      label={verb} name={`${verb} ${oneLine(row.id)}`} kind="small">
      {(close) => (
        <ActionDialog title={`${verb} ${row.id}`} submit={verb} run={run} version={row.version} onClose={close}
          command={command(`${verb.toUpperCase()} ${quoted(row.id)}`)}
          loss={verb === 'Terminate' ? `The query ends for good, and its state is deleted. ${row.sink} keeps its rows, but gets no more from it.` : undefined}>
          <Code text={row.statement} />
          {effects[verb] !== '' && <p>{effects[verb]}</p>}
        </ActionDialog>
      )}
    </ActionButton>
  );
}

type Judged = Row & { verdict: Found };

function stallReason({ kind, name, why }: Cause): string {
  return kind === 'partition' ? `Partition ${oneLine(name)}: ${sentence(why)}` : sentence(why);
}

function State({ row }: { row: Judged }): ReactNode {
  if (row.trouble !== '' && row.verdict?.state !== 'stuck') return <Status tone="warning">Running with warnings</Status>;
  if (row.state === 'RUNNING') return <Running verdict={row.verdict} />;

  const [tone, word] = states[row.state] ?? ['muted', 'Unknown'];
  return <Status tone={tone}>{word}</Status>;
}

const columns: Column<Judged>[] = [
  { title: 'Query', cell: (row) => <Link to={href(['sql'], { q: `EXPLAIN ${quoted(row.id)};` })}><Text value={row.id} /></Link> },
  { title: 'State', cell: (row) => <State row={row} /> },
  { title: 'Graph', cell: (row) => row.group !== '' && <Link to={href(['streams', row.group])}>Operators</Link> },
  { title: 'Writes to', cell: (row) => <Link to={href(['topics', row.topic])}><Text value={row.topic} /></Link> },
  {
    title: 'Statement',
    kind: 'text',
    cell: (row) => (
      <>
        <p className="mono"><Text value={row.statement} /></p>
        {row.error !== '' && <Status tone="error">{oneLine(row.error)}</Status>}
        {row.state === 'RUNNING' && row.verdict?.state === 'stuck' && (
          <p><Status tone="error">{stallReason(row.verdict)}</Status></p>
        )}
        {row.trouble !== '' && (
          <Status tone="warning">It {row.trouble}{row.view === '' && ' since it started'}.</Status>
        )}
      </>
    ),
  },
  {
    title: 'Actions',
    kind: 'actions',
    cell: (row) => (
      <>
        <Control key={row.state} row={row} verb={row.state === 'PAUSED' ? 'Resume' : 'Pause'} />
        {row.view === '' && <Control row={row} verb="Terminate" />}
      </>
    ),
  },
];

function QueryTable({ rows }: { rows: Row[] }): ReactNode {
  const verdictOf = useVerdicts(rows.flatMap((row) => row.group || []));
  const judged = rows.map((row): Judged => Object.assign({ verdict: verdictOf(row.group) }, row));
  return <Table label="Queries" columns={columns} rows={judged} rowKey={(row) => row.id} />;
}

const example = 'CREATE TABLE totals AS SELECT region, count(*) AS orders FROM orders GROUP BY region;';

/** The persistent queries of the SQL server. */
export function Queries(): ReactNode {
  const params = useListParams();
  const command = useSQLCommand();
  return (
    <Loaded query={useGet<List<Row>>('/sql/queries', params, { keep: true, every: 3000 })}>
      {({ items, total, notes }) => (
        <>
          <div className="row"><Filter label="Filter queries" /></div>
          <Notes notes={notes} />
          {total > 0 && <QueryTable rows={items} />}
          {total === 0 && params.filter !== '' && <Empty title="No query matches the filter" />}
          {total === 0 && params.filter === '' && (
            <Empty title="No running queries yet" text="A persistent query keeps a stream or a table up to date." command={command(example)}>
              <Link className="button" to={href(['sql'], { q: example })}>Write a query</Link>
            </Empty>
          )}
          <Pager total={total} />
        </>
      )}
    </Loaded>
  );
}
