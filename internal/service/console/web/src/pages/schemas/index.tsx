import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { plural } from '../../lib/format';
import { Link, href, setParams, useParam } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { ActionButton } from '../../ui/Action';
import { Checkbox } from '../../ui/Field';
import { Page } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Text } from '../../ui/Text';
import { LevelDialog } from './LevelDialog';
import { RegisterDialog } from './RegisterDialog';
import { Subject } from './Subject';
import { formats, useSchemaCommand, type Compatibility } from './api';

interface Row {
  name: string;
  version: number;
  id: number;
  type: string;
  deleted: boolean;
}

const columns: Column<Row>[] = [
  {
    title: 'Subject',
    cell: (row) => (
      <>
        <Link to={href(['schemas', row.name])}><Text value={row.name} /></Link>{' '}
        {row.deleted && <span className="tag">deleted</span>}
      </>
    ),
  },
  { title: 'Format', cell: (row) => formats[row.type] ?? row.type },
  { title: 'Latest version', kind: 'number', cell: (row) => row.version },
  { title: 'Schema id', kind: 'number', cell: (row) => row.id },
];

function Subjects(): ReactNode {
  const params = useListParams();
  const deleted = useParam('deleted') !== '';
  const command = useSchemaCommand();
  const subjects = useGet<List<Row>>('/subjects', { ...params, deleted }, { keep: true, every: 10_000 });
  const level = useGet<Compatibility>('/subject/level').data;
  const register = (kind?: 'primary'): ReactNode => (
    <ActionButton action="/subject/register" label="Register schema" kind={kind}>
      {(close) => <RegisterDialog onClose={close} />}
    </ActionButton>
  );
  return (
    <Page
      title="Schemas"
      facts={subjects.data && (
        <>{plural(subjects.data.total, 'subject')}{level && ` · default compatibility ${level.level}`}</>
      )}
      actions={subjects.data && (
        <>
          {level && (
            <ActionButton action="/subject/level" label="Set default compatibility">
              {(close) => <LevelDialog subject="" current={level} onClose={close} />}
            </ActionButton>
          )}
          {register('primary')}
        </>
      )}
    >
      <Loaded query={subjects}>
        {({ items, total }) => (
          <>
            <div className="row">
              <Filter label="Filter subjects" />
              <Checkbox label="Show deleted" checked={deleted}
                onChange={(checked) => setParams({ deleted: checked, page: '' })} />
            </div>
            {total > 0 && <Table label="Subjects" columns={columns} rows={items} rowKey={(row) => row.name} />}
            {total === 0 && params.filter !== '' && <Empty title="No subject matches the filter" />}
            {total === 0 && params.filter === '' && (
              <Empty title="No schemas yet"
                text="A subject holds the versions of a schema. A topic's values usually have the subject TOPIC-value."
                command={command('create', ['orders-value', 'order.avsc'])}>
                {register()}
              </Empty>
            )}
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** The subjects of the schema registry, or one of them. */
export default function Schemas({ path: [name, tab] }: PageProps): ReactNode {
  return name === undefined ? <Subjects /> : <Subject name={name} tab={tab} />;
}
