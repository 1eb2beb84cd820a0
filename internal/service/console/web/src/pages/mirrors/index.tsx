import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { count, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { Command } from '../../ui/Command';
import { Page } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { MirrorPage } from './MirrorPage';
import { isDoubtful, progressColumns, type Progress, type Verdict } from './mirror';

interface Summary extends Progress {
  name: string;
  source: string;
  topics: number;
  problems: number;
  failover: Verdict | null;
}

function Problems({ mirror }: { mirror: Summary }): ReactNode {
  if (mirror.problems > 0) return <Status tone="error">{count(mirror.problems)}</Status>;
  return isDoubtful(mirror) ? unknown : 'None';
}

function Risk({ mirror }: { mirror: Summary }): ReactNode {
  if (!mirror.failover) return null;
  if (mirror.failover.at_risk) return <Status tone="warning">At risk</Status>;
  return mirror.silent_seconds ? unknown : 'No warning';
}

const columns: Column<Summary>[] = [
  { title: 'Mirror', cell: (mirror) => <Link to={href(['mirrors', mirror.name])}><Text value={mirror.name} /></Link> },
  { title: 'Source', kind: 'text', cell: (mirror) => <Text value={mirror.source} /> },
  { title: 'Topics', kind: 'number', cell: (mirror) => count(mirror.topics) },
  { title: 'Problems', cell: (mirror) => <Problems mirror={mirror} /> },
  {
    title: 'Failover', hint: 'At risk if records or offsets are over five minutes behind, or a login is missing',
    cell: (mirror) => <Risk mirror={mirror} />,
  },
  ...progressColumns<Summary>(),
];

function MirrorList(): ReactNode {
  const mirrors = useGet<List<Summary>>('/mirrors', useListParams(), { every: 3000, keep: true });
  const none = (
    <Empty title="No mirrors yet" command="klamm mirror create old --config old.properties"
      text="A mirror copies another cluster with its offsets, so that you can move from it or keep a standby." />
  );
  return (
    <Page title="Mirrors" facts={mirrors.data && plural(mirrors.data.total, 'mirror')}>
      <Loaded query={mirrors}>
        {({ items, total }) => (total === 0 ? none : (
          <>
            <Table label="Mirrors" columns={columns} rows={items} rowKey={(mirror) => mirror.name} />
            <Pager total={total} />
            <Command line="klamm mirror list" />
          </>
        ))}
      </Loaded>
    </Page>
  );
}

/** The mirrors, one of them, or one of its topics. */
export default function Mirrors({ path: [name, topic] }: PageProps): ReactNode {
  return name === undefined ? <MirrorList /> : <MirrorPage key={`${name}/${topic ?? ''}`} name={name} topic={topic} />;
}
