import type { ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { duration, listed, plural } from '../../lib/format';
import { navigate } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Explanation } from '../../ui/Explanation';
import { Page, Tabs } from '../../ui/Page';
import { Loaded } from '../../ui/States';
import { GroupState } from './GroupTable';
import { Members, Offsets, Rebalances } from './GroupTabs';
import { DeadLetters, RedriveDialog } from './Redrive';
import { SeekDialog } from './Seek';
import { Trend } from './Trend';
import { Undo, usePastMoves } from './Undo';
import { commandNoun, type Group } from './group';

function DeleteDialog({ group, onClose }: { group: Group; onClose: () => void }): ReactNode {
  const past = usePastMoves(group);
  const run = async (seen: string): Promise<string> => {
    await post('/group/delete', { name: group.group, seen });
    past.remove(past.all);
    navigate('/groups');
    return `Deleted group ${group.group}.`;
  };
  return (
    <ActionDialog title={`Delete group ${group.group}`} submit="Delete group" run={run} version={group.version} onClose={onClose}
      command={klamm(`${commandNoun(group)} delete`, [group.group], { confirm: group.group })}
      loss={`The group forgets its position in ${plural(group.offsets.length, 'partition')}. Its consumers start anew when they return.`} />
  );
}

function facts(group: Group): ReactNode {
  const behind = Number(group.lag) > 0 && group.lag_seconds !== null ? ` and ${duration(group.lag_seconds)}` : '';
  const kind = ['', 'consumer', group.type].includes(group.protocol_type) ? group.type : `${group.type} (${group.protocol_type})`;
  const apart = group.unknown_partitions ? `, not counting ${listed(group.unknown_partitions)}` : '';
  const lag = `${plural(group.lag, 'record')}${behind} behind${apart}`;
  return <><GroupState state={group.state} /> · {kind} group · {plural(group.members.length, 'member')} · {lag}</>;
}

/** A group: why it does or does not move, its offsets and members, and the actions that fix it. */
export function GroupPage({ name, tab }: { name: string; tab?: string }): ReactNode {
  const query = useGet<Group>('/group', { name }, { every: 3000 });
  const group = query.data;
  const actions = group && (
    <>
      <ActionButton action="/group/delete" on={name} label="Delete" kind="danger">
        {(close) => <DeleteDialog group={group} onClose={close} />}
      </ActionButton>
      {group.type === 'share' && (
        <ActionButton action="/group/redrive" on={name} label="Redrive dead letters">
          {(close) => <RedriveDialog name={name} onClose={close} />}
        </ActionButton>
      )}
      <ActionButton action="/group/seek" on={name} topics={group.offsets.map(({ topic }) => topic)}
        label="Move offsets" kind="primary" harmless>
        {(close) => <SeekDialog group={group} onClose={close} />}
      </ActionButton>
    </>
  );
  return (
    <Page title={group?.query ? `Query ${group.query}` : name} facts={group && facts(group)} actions={actions}>
      <Loaded query={query}>
        {(loaded) => (
          <>
            <Undo group={loaded} />
            <Explanation kind="group" name={name}>
              <Trend group={loaded} at={query.dataUpdatedAt} />
              {loaded.type === 'share' && <DeadLetters name={name} />}
            </Explanation>
            <Tabs base={['groups', name]} current={tab} tabs={[['partitions', 'Partitions'], ['members', 'Members'], ['rebalances', 'Rebalances']]} />
            {tab === 'members' ? <Members group={loaded} /> : tab === 'rebalances' ? <Rebalances name={name} /> : <Offsets group={loaded} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
