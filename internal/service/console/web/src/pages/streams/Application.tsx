import { Suspense, lazy, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, duration, plural, unknown } from '../../lib/format';
import { Link, href, navigate } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Page, Tabs } from '../../ui/Page';
import { Empty, Loaded, Skeleton } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';
import { State } from './State';
import type { Details, Input, Member, TopologyNode } from './api';

const Graph = lazy(() => import('./Graph'));

function TopicLink({ topic }: { topic: string }): ReactNode {
  return <Link to={href(['topics', topic])}><Text value={topic} /></Link>;
}

const inputColumns: Column<Input>[] = [
  { title: 'Input', cell: (input) => <TopicLink topic={input.topic} /> },
  { title: 'Lag', kind: 'number', cell: (input) => count(input.lag) },
  { title: 'Lag in time', kind: 'number', cell: (input) => <Amount text={duration(input.lag_seconds)} /> },
];

function TopologyView({ details: { graph, inputs, type } }: { details: Details }): ReactNode {
  return (
    <>
      {graph.edges.length === 0 ? (
        <Empty title="The brokers do not know this topology"
          text={type === 'streams'
            ? 'The application has not sent it yet.'
            : 'Only an application with group.protocol=streams sends it. This one uses a classic group.'} />
      ) : (
        <Suspense fallback={<Skeleton />}>
          <Graph topology={graph} inputs={inputs} />
          {!graph.described && <small>The application has not described its processors, so the graph lacks them and the output topics.</small>}
        </Suspense>
      )}
      {inputs.length > 0 && <Table label="Inputs" columns={inputColumns} rows={inputs} rowKey={(input) => input.topic} />}
    </>
  );
}

function Stores({ details }: { details: Details }): ReactNode {
  const stores = details.graph.nodes.filter((node) => node.kind === 'store');
  const columns: Column<TopologyNode>[] = [
    { title: 'Store', cell: (store) => <Text value={store.name} /> },
    { title: 'Subtopology', cell: (store) => oneLine(store.subtopology) || unknown },
    { title: 'Changelog', cell: (store) => (store.changelog === '' ? unknown : <TopicLink topic={store.changelog} />) },
    { title: 'Partitions', kind: 'number', cell: (store) => count(details.internal_topics.find(({ topic }) => topic === store.changelog)?.partitions) },
  ];
  if (stores.length === 0) return <Empty title="No stores" text="The application keeps no state that the brokers know of." />;
  return <Table label="Stores" columns={columns} rows={stores} rowKey={(store) => store.name} />;
}

/** Returns a column for each role that some task has. */
function taskColumns(members: Member[]): Column<Member>[] {
  const roles = [['active', 'Active tasks'], ['standby', 'Standby tasks'], ['warmup', 'Warming up']] as const;
  return roles.filter(([role]) => members.some((member) => member.tasks?.[role].length)).map(([role, title]) => ({
    title,
    kind: 'text',
    cell: (member) => <span className="mono">{oneLine(member.tasks?.[role].join(' ') ?? '') || unknown}</span>,
  }));
}

const memberColumns: Column<Member>[] = [
  { title: 'Client', cell: (member) => <Text value={member.client_id} /> },
  { title: 'Host', cell: (member) => <Text value={member.host} /> },
  { title: 'Partitions', kind: 'number', cell: (member) => count(member.partitions) },
];

function Tasks({ details: { members, type } }: { details: Details }): ReactNode {
  if (members.length === 0) return <Empty title="No tasks" text="No instance of the application is running." />;
  return (
    <>
      <Table label="Tasks" columns={[...memberColumns, ...taskColumns(members)]} rows={members} rowKey={(member) => member.member_id} />
      <small>
        {type === 'streams' ? 'Task 0_3 runs subtopology 0 for partition 3.' : 'The brokers know the partitions of a classic group, but not its tasks.'}
      </small>
    </>
  );
}

function ResetDialog({ name, details, onClose }: { name: string; details: Details; onClose: () => void }): ReactNode {
  const run = async (): Promise<string> => {
    await post('/application/reset', { name });
    navigate(href(['streams']));
    return `Reset ${name}.`;
  };
  return (
    <ActionDialog title={`Reset ${name}`} submit="Reset" run={run} onClose={onClose} command={klamm('streams reset', [name])} confirm={name}
      loss={`The offsets and ${plural(details.internal_topics.length, 'internal topic')} are deleted, and all state with them. Output topics stay.`}>
      <p>The application must be stopped. At its next start, it processes its input from the beginning.</p>
    </ActionDialog>
  );
}

/** An application: its topology, its stores and the tasks of its members. */
export function Application({ name, tab }: { name: string; tab?: string }): ReactNode {
  const query = useGet<Details>('/application', { name }, { every: 5000 });
  const details = query.data;
  const View = tab === 'stores' ? Stores : tab === 'tasks' ? Tasks : TopologyView;
  return (
    <Page
      title={name}
      facts={details && <><State state={details.state} />{` · ${plural(details.members.length, 'member')} · lag ${plural(details.lag, 'record')}`}</>}
      actions={details && (
        <>
          <ActionButton label="Reset" kind="danger">{(close) => <ResetDialog name={name} details={details} onClose={close} />}</ActionButton>
          <Link className="button" to={href(['groups', name])}>Open group</Link>
        </>
      )}
    >
      {query.data && <Tabs base={['streams', name]} current={tab} tabs={[['topology', 'Topology'], ['stores', 'Stores'], ['tasks', 'Tasks']]} />}
      <Loaded query={query}>
        {(data) => (
          <>
            <View details={data} />
            <Command line={klamm('streams describe', [name])} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
