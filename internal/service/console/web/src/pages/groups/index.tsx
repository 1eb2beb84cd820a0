import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { plural } from '../../lib/format';
import { setParams, useParam } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { Options } from '../../ui/Field';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, useListParams } from '../../ui/Table';
import { GroupPage } from './GroupPage';
import { GroupTable } from './GroupTable';
import type { GroupSummary } from './group';

function GroupList(): ReactNode {
  const params = { ...useListParams(), type: useParam('type') };
  const groups = useGet<List<GroupSummary>>('/groups', params, { every: 5000, keep: true });
  const notes = groups.data?.notes;
  const none =
    params.filter === '' && params.type === '' ? (
      <Empty title="No groups yet" text="A group appears when a consumer joins it, if you may describe it."
        command="klamm consume orders -g billing -o start" />
    ) : (
      <Empty title="No group matches">
        <button type="button" onClick={() => setParams({ filter: '', type: '' })}>Show all groups</button>
      </Empty>
    );
  const empty = notes?.length ? <Empty title="No groups could be listed" command="klamm cluster health" /> : none;
  return (
    <Page title="Groups" facts={groups.data && plural(groups.data.total, 'group') + (notes?.length ? ' listed' : '')}>
      <div className="row">
        <Filter label="Filter groups" />
        <select aria-label="Type" value={params.type}
          onChange={(event) => setParams({ type: event.target.value, page: '' })}>
          <Options choices={[['', 'All types'], 'classic', 'consumer', 'share', 'streams']} />
        </select>
      </div>
      <Notes notes={notes} />
      <Loaded query={groups}>
        {({ items, total }) => (total === 0 ? empty : <><GroupTable rows={items} sortable /><Pager total={total} /></>)}
      </Loaded>
    </Page>
  );
}

/** The groups of all types, or one of them. */
export default function Groups({ path: [name, tab] }: PageProps): ReactNode {
  return name === undefined ? <GroupList /> : <GroupPage name={name} tab={tab} />;
}
