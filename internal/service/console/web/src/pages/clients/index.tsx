import { Fragment, type ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { bytes, plural, rate, unknown } from '../../lib/format';
import { Link, href, setParams, useParam } from '../../lib/router';
import { Command } from '../../ui/Command';
import { Checkbox } from '../../ui/Field';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Status, Text } from '../../ui/Text';

interface Connection {
  node_id: number;
  connection: Int64;
  client_id: string;
  address: string;
  principal: string;
  library: string;
  version: string;
  requests_per_second: number;
  bytes_in_per_second: number;
  bytes_out_per_second: number;
  topics_produced: string[] | null;
  topics_fetched: string[] | null;
  groups: string[] | null;
  throttled: boolean;
}

const maxNames = 3;

function Names({ verb, section, names }: { verb: string; section: string; names: string[] | null }): ReactNode {
  if (!names?.length) return null;

  return (
    <div>
      <span className="muted">{verb} </span>
      {names.slice(0, maxNames).map((name, i) => (
        <Fragment key={name}>{i > 0 && ', '}<Link to={href([section, name])}><Text value={name} /></Link></Fragment>
      ))}
      {names.length > maxNames && ` and ${names.length - maxNames} more`}
    </div>
  );
}

function Work({ of }: { of: Connection }): ReactNode {
  return (
    <div className="linked">
      {of.throttled && <div><Status tone="warning">Throttled by a quota</Status></div>}
      <Names verb="writes" section="topics" names={of.topics_produced} />
      <Names verb="reads" section="topics" names={of.topics_fetched} />
      <Names verb="in group" section="groups" names={of.groups} />
    </div>
  );
}

const lastMinute = 'The average of the last minute';

const columns: Column<Connection>[] = [
  { title: 'Client', sort: 'name', cell: (c) => <Text value={c.client_id} /> },
  { title: 'Work', kind: 'text', cell: (c) => <Work of={c} /> },
  {
    title: 'In', kind: 'number', sort: 'in', hint: lastMinute,
    cell: (c) => <Amount text={`${bytes(c.bytes_in_per_second)}/s`} />,
  },
  {
    title: 'Out', kind: 'number', sort: 'out', hint: lastMinute,
    cell: (c) => <Amount text={`${bytes(c.bytes_out_per_second)}/s`} />,
  },
  {
    title: 'Requests', kind: 'number', sort: 'requests', hint: lastMinute,
    cell: (c) => <Amount text={rate(c.requests_per_second)} />,
  },
  { title: 'User', cell: (c) => <Text value={c.principal.replace(/^User:/, '')} /> },
  { title: 'Address', kind: 'code', cell: (c) => <Text value={c.address} /> },
  { title: 'Library', cell: (c) => <Text value={`${c.library} ${c.version}`.trim() || unknown} /> },
  { title: 'Node', kind: 'number', cell: (c) => c.node_id },
];

/** The connections to the brokers, and what each is doing. */
export default function Clients(): ReactNode {
  const throttled = useParam('throttled') !== '';
  const clients = useGet<List<Connection>>('/clients', { ...useListParams(), throttled }, { every: 5000, keep: true });
  return (
    <Page title="Clients" facts={clients.data && plural(clients.data.total, 'connection')}>
      <Loaded query={clients}>
        {({ items, total, notes }) => (
          <>
            <div className="row">
              <Filter label="Filter by client, user, topic or group" />
              <Checkbox label="Only throttled" checked={throttled} onChange={(on) => setParams({ throttled: on, page: '' })} />
            </div>
            <Notes notes={notes} />
            {total === 0 ? <Empty title="No connection matches" /> : (
              <Table label="Clients" columns={columns} rows={items} rowKey={(c) => `${c.node_id} ${c.connection}`} />
            )}
            <Pager total={total} />
            <Command line="klamm client list" />
          </>
        )}
      </Loaded>
    </Page>
  );
}
