import type { ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { count, duration, plural } from '../../lib/format';
import { Link, href } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { Command } from '../../ui/Command';
import { CauseText, type Cause } from '../../ui/Explanation';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';
import { State, Transaction } from './Transaction';

interface Row {
  transactional_id: string;
  state: string;
  producer_id: Int64;
  open_seconds: number | null;
  timeout_ms: number | null;
  partitions: number | null;
}

const columns: Column<Row>[] = [
  {
    title: 'Transactional id',
    cell: ({ transactional_id: id }) => <Link to={href(['transactions', id])}><Text value={id} /></Link>,
  },
  { title: 'Latest transaction', cell: (row) => <State state={row.state} /> },
  { title: 'Open for', kind: 'number', cell: (row) => <Amount text={duration(row.open_seconds)} /> },
  {
    title: 'Timeout', kind: 'number',
    cell: (row) => <Amount text={duration(row.timeout_ms === null ? null : row.timeout_ms / 1000)} />,
  },
  { title: 'Partitions', kind: 'number', cell: (row) => count(row.partitions) },
  { title: 'Producer', kind: 'number', cell: (row) => row.producer_id },
];

/** The transactions that should have ended. No list of ids has those that their coordinator does not know. */
function Hanging(): ReactNode {
  const { data } = useGet<List<Cause>>('/transactions/hanging', { limit: 5 }, { every: 15_000 });
  return (
    <>
      <Notes notes={data?.notes} />
      {data && data.total > 0 && (
        <section className="notice error" aria-label="Hanging transactions">
          {data.items.map((cause) => <CauseText key={cause.name + cause.why} cause={cause} />)}
          {data.total > data.items.length && <Command line="klamm txn hanging" />}
        </section>
      )}
    </>
  );
}

function TransactionList(): ReactNode {
  const params = useListParams();
  const ids = useGet<List<Row>>('/transactions', params, { every: 3000, keep: true });
  const none = params.filter !== '' ? <Empty title="No transactional id matches" /> : (
    <Empty title="No transactional ids yet" command="klamm txn list"
      text="An id appears when a producer begins to use transactions, if you may describe it." />
  );
  return (
    <Page title="Transactions" facts={ids.data && plural(ids.data.total, 'transactional id')}>
      <Hanging />
      <div className="row"><Filter label="Filter transactional ids" /></div>
      <Notes notes={ids.data?.notes} />
      <Loaded query={ids}>
        {({ items, total }) => (total === 0 ? none : (
          <>
            <Table label="Transactions" columns={columns} rows={items} rowKey={(row) => row.transactional_id} />
            <Pager total={total} />
          </>
        ))}
      </Loaded>
    </Page>
  );
}

/** The transactional ids, the open ones first, or one of them. */
export default function Transactions({ path: [name] }: PageProps): ReactNode {
  return name === undefined ? <TransactionList /> : <Transaction name={name} />;
}
