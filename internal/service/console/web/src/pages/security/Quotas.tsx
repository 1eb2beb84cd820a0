import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { unknown } from '../../lib/format';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';
import { QuotaButtons, SetQuotaButton } from './QuotaActions';
import { limits, type Quota } from './quota';

const none = <span className="muted">{unknown}</span>;

function Name({ name }: { name: string | null | undefined }): ReactNode {
  if (name === undefined) return none;
  return name === null ? <span className="tag">default</span> : <Text value={name} />;
}

const columns: Column<Quota>[] = [
  { title: 'User', cell: ({ entity }) => <Name name={entity.user} /> },
  { title: 'Client id', kind: 'text', cell: ({ entity }) => <Name name={entity['client-id']} /> },
  { title: 'Address', cell: ({ entity }) => <Name name={entity.ip} /> },
  ...limits.map(({ key, title, hint, format }): Column<Quota> => ({
    title,
    hint,
    kind: 'number',
    cell: ({ [key]: value }) => (value === null ? none : <Amount text={format(value)} />),
  })),
  { title: 'Actions', kind: 'actions', cell: (quota) => <QuotaButtons quota={quota} /> },
];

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
              <Table label="Quotas" columns={columns} rows={items} rowKey={({ entity }) => JSON.stringify(entity)} />
              <Pager total={total} />
            </>
          );
        }}
      </Loaded>
    </>
  );
}
