import type { ReactNode } from 'react';
import { problemOf, useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { useShown } from '../../lib/failures';
import { listed, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Status } from '../../ui/Text';
import { Name } from './Name';
import { QuotaButtons, SetQuotaButton } from './QuotaActions';
import { limits, type Quota } from './quota';

const none = <span className="muted">{unknown}</span>;

function Part({ name }: { name: string | null | undefined }): ReactNode {
  if (name === undefined) return none;
  return name === null ? <span className="tag">default</span> : <Name value={name} />;
}

const columns: Column<Quota>[] = [
  { title: 'User', cell: ({ entity }) => <Part name={entity.user} /> },
  { title: 'Client id', kind: 'text', cell: ({ entity }) => <Part name={entity['client-id']} /> },
  { title: 'Address', cell: ({ entity }) => <Part name={entity.ip} /> },
  ...limits.map(({ key, title, hint, format }): Column<Quota> => ({
    title,
    hint,
    kind: 'number',
    cell: ({ [key]: value }) => (value === null ? none : <Amount text={format(value)} />),
  })),
  { title: 'Actions', kind: 'actions', cell: (quota) => <QuotaButtons quota={quota} /> },
];

/** Says who is held back by a quota now. Only the admin listeners of Klamm's nodes know that. */
function Throttled(): ReactNode {
  const { data, error } = useGet<List<{ principal: string; client_id: string }>>('/clients', { throttled: true }, { every: 10_000 });
  useShown(error);

  if (error) return <p className="muted">It is unknown whether clients are throttled: {oneLine(problemOf(error).what)}.</p>;
  if (!data) return null;

  const clients = new Set(data.items.map((client) => oneLine(`${client.principal} (${client.client_id})`)));
  return (
    <section className="linked" aria-label="Throttled clients">
      {data.total === 0 ? <p className="muted">No client is throttled now.</p> : (
        <Status tone="warning">
          <Link to={href(['clients'], { throttled: true })}>{plural(data.total, 'connection')}</Link> throttled now: {listed([...clients])}
        </Status>
      )}
      <Notes notes={data.notes} />
    </section>
  );
}

/** The quotas of users, client ids and addresses. */
export function Quotas(): ReactNode {
  const params = useListParams();
  const quotas = useGet<List<Quota>>('/quotas', params, { keep: true, every: 10_000 });
  return (
    <>
      <Filter label="Filter quotas" />
      <Loaded query={quotas}>
        {({ items, total }) => {
          if (total === 0 && params.filter !== '') return <Empty title="No quota matches the filter" />;
          if (total === 0) {
            return (
              <Empty title="No quotas yet" text="No client is limited." command={klamm('quota set', [], { user: 'alice', produce: '10MB' })}>
                <SetQuotaButton />
              </Empty>
            );
          }
          return (
            <>
              <Throttled />
              <Table label="Quotas" columns={columns} rows={items} rowKey={({ entity }) => JSON.stringify(entity)} />
              <Pager total={total} />
            </>
          );
        }}
      </Loaded>
    </>
  );
}
