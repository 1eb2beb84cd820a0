import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { useSession } from '../../lib/session';
import type { PageProps } from '../../shell/sections';
import { Page, Tabs } from '../../ui/Page';
import { Loaded } from '../../ui/States';
import { Stops } from '../../ui/Stops';
import { Queries } from './Queries';
import { Views } from './Views';
import { Workbench } from './Workbench';

/** Shows the server's own words for a console that has no SQL server. */
function Off(): ReactNode {
  return <Loaded query={useGet('/sql/queries')}>{() => null}</Loaded>;
}

function Content({ tab }: { tab: string | undefined }): ReactNode {
  if (tab === 'views') return <Views />;
  return tab === 'queries' ? <Queries /> : <Workbench />;
}

/** The SQL editor, the views and the running queries. */
export default function SQL({ path: [tab] }: PageProps): ReactNode {
  const { sql, read_only: readOnly } = useSession();
  if (sql === '') return <Page title="SQL"><Off /></Page>;

  const facts = readOnly
    ? 'Only statements that change nothing run here.'
    : 'Statements run on the SQL server, with your own rights.';
  return (
    <Page title="SQL" facts={facts}>
      <Stops kinds={['query', 'view']} />
      <Tabs base={['sql']} current={tab}
        tabs={[['editor', 'Editor'], ['views', 'Views'], ['queries', 'Running queries']]} />
      <Content tab={tab} />
    </Page>
  );
}
