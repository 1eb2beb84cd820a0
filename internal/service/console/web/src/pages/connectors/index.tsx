import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { ActionButton } from '../../ui/Action';
import { Page } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Stops } from '../../ui/Stops';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Text } from '../../ui/Text';
import { ConfigDialog } from './ConfigDialog';
import { Connector } from './Connector';
import { State } from './State';
import { shortClass, useConnectCommand } from './api';

interface Row {
  name: string;
  type: string;
  state: string;
  class: string;
  tasks: number;
  running: number;
  failed: number;
  retrying: number;
  warnings: number;
  waiting?: string;
  error: string;
  runtime?: string;
}

const columns: Column<Row>[] = [
  { title: 'Connector', cell: (row) => <Link to={href(['connectors', row.name])}><Text value={row.name} /></Link> },
  {
    title: 'State',
    cell: (row) => (
      <State state={row.state} failed={row.failed > 0} retrying={row.retrying > 0 || row.error !== ''}
        warned={row.warnings > 0} waiting={row.waiting !== undefined} tasks={{ all: row.tasks, running: row.running }} />
    ),
  },
  { title: 'Type', cell: (row) => (row.runtime === 'java' ? `${row.type}, in Java` : row.type) },
  { title: 'Class', cell: (row) => <Text value={shortClass(row.class)} /> },
  {
    title: 'Running tasks', kind: 'number',
    cell: (row) => <>{row.running} <span className="muted">of {row.tasks}</span></>,
  },
  { title: 'Error', cell: (row) => (row.error || row.waiting ? <Text value={row.error || row.waiting} /> : unknown) },
];

function Connectors(): ReactNode {
  const params = useListParams();
  const command = useConnectCommand();
  const connectors = useGet<List<Row>>('/connectors', params, { keep: true, every: 3000 });
  const create = (kind?: 'primary'): ReactNode => (
    <ActionButton action="/connector/save" label="Create connector" kind={kind}>
      {(close) => <ConfigDialog onClose={close} />}
    </ActionButton>
  );
  return (
    <Page title="Connectors" facts={connectors.data && plural(connectors.data.total, 'connector')}
      actions={connectors.data && create('primary')}>
      <Stops kinds={['connector']} />
      <Loaded query={connectors}>
        {({ items, total }) => (
          <>
            <div className="row"><Filter label="Filter connectors" /></div>
            {total > 0 && <Table label="Connectors" columns={columns} rows={items} rowKey={(row) => row.name} />}
            {total === 0 && params.filter !== '' && <Empty title="No connector matches the filter" />}
            {total === 0 && params.filter === '' && (
              <Empty title="No connectors yet"
                text="A connector copies data between topics and a database, files or another system."
                command={command('create', ['lines.properties'])}>
                {create()}
              </Empty>
            )}
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** The connectors of the Connect worker, or one of them. */
export default function ConnectorsPage({ path: [name, tab] }: PageProps): ReactNode {
  return name === undefined ? <Connectors /> : <Connector key={name} name={name} tab={tab} />;
}
