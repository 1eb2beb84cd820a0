import { Suspense, lazy, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, duration, listed, plural, rate, time, unknown } from '../../lib/format';
import { Link, href, navigate } from '../../lib/router';
import { oneLine, sentence } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Explanation } from '../../ui/Explanation';
import { Page, Tabs } from '../../ui/Page';
import { Empty, Loaded, Notes, Skeleton } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Amount, Status, Text } from '../../ui/Text';
import { useVerdicts } from '../groups/Verdict';
import { State } from './State';
import type { Clock, Details, Input, Member, TopologyNode } from './api';

const Graph = lazy(() => import('./Graph'));

const rateHint = "Of all its writers in the last minute, by the records' timestamps";

function TopicLink({ topic }: { topic: string }): ReactNode {
  return <Link to={href(['topics', topic])}><Text value={topic} /></Link>;
}

function rateOf({ topics }: Details, topic: string): ReactNode {
  return <Amount text={rate(topics.find(({ name }) => name === topic)?.records_per_second)} />;
}

function Inputs({ details }: { details: Details }): ReactNode {
  const columns: Column<Input>[] = [
    { title: 'Input', cell: (input) => <TopicLink topic={input.topic} /> },
    { title: 'Rate', kind: 'number', hint: rateHint, cell: (input) => rateOf(details, input.topic) },
    { title: 'Lag', kind: 'number', cell: (input) => count(input.lag) },
    { title: 'Lag in time', kind: 'number', cell: (input) => <Amount text={duration(input.lag_seconds)} /> },
  ];
  if (details.inputs.length === 0) return null;
  return <Table label="Inputs" columns={columns} rows={details.inputs} rowKey={(input) => input.topic} />;
}

function Outputs({ details }: { details: Details }): ReactNode {
  const { nodes, edges } = details.graph;
  const inGraph = nodes
    .filter((node, i) => node.kind === 'topic' && edges.some(({ to }) => to === i))
    .map((node) => node.name)
    .filter((name) => !details.internal_topics.some(({ topic }) => topic === name));
  const outputs = [...new Set([...inGraph, ...(details.outputs ?? [])])];
  const columns: Column<string>[] = [
    { title: 'Output', cell: (topic) => <TopicLink topic={topic} /> },
    { title: 'Rate', kind: 'number', hint: rateHint, cell: (topic) => rateOf(details, topic) },
  ];
  return outputs.length > 0 && <Table label="Outputs" columns={columns} rows={outputs} rowKey={(topic) => topic} />;
}

const clockColumns: Column<Clock>[] = [
  { title: 'Clock', hint: 'The event time by which an operator closes windows', cell: (c) => <Text value={c.name} /> },
  {
    title: 'Late records', kind: 'number', hint: 'They came after the clock had passed them',
    cell: ({ late_records: late }) => (Number(late) > 0 ? <Status tone="warning">{count(late)}</Status> : 0),
  },
  { title: 'Slowest task', kind: 'code', cell: (c) => time(c.slowest_time) },
  { title: 'Fastest task', kind: 'code', cell: (c) => time(c.fastest_time) },
];

function TopologyView({ details }: { details: Details }): ReactNode {
  const { graph, clocks, type } = details;
  return (
    <>
      <Inputs details={details} />
      <Outputs details={details} />
      {clocks && <Table label="Clocks" columns={clockColumns} rows={clocks} rowKey={(clock) => clock.name} />}
      {graph.edges.length === 0 ? details.views.length === 0 && (
        <Empty title="The brokers do not know this topology"
          text={type === 'streams'
            ? 'The application has not sent it yet.'
            : 'Only an application with group.protocol=streams sends it. This one uses a classic group.'} />
      ) : (
        <Suspense fallback={<Skeleton />}>
          <Graph details={details} />
          {!graph.described && <small>The application has not described its processors, so the graph lacks them and the output topics.</small>}
        </Suspense>
      )}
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
  const run = async (seen: string): Promise<string> => {
    await post('/application/reset', { name, seen });
    navigate(href(['streams']));
    return `Reset ${name}.`;
  };
  return (
    <ActionDialog title={`Reset ${name}`} submit="Reset" run={run} version={details.version} onClose={onClose}
      confirm={name} disabled={details.no_reset !== ''}
      command={klamm('streams reset', [name], { confirm: name })}
      loss={`The offsets and ${plural(details.internal_topics.length, 'internal topic')} are deleted, and all state with them. Output topics stay.`}>
      {details.no_reset === ''
        ? <p>The application must be stopped. At its next start, it processes its input from the beginning.</p>
        : <Status tone="error">{sentence(`it cannot be reset here, because ${details.no_reset}`)}</Status>}
    </ActionDialog>
  );
}

/** An application: its topology, its stores and the tasks of its members. */
export function Application({ name, tab }: { name: string; tab?: string }): ReactNode {
  const query = useGet<Details>('/application', { name }, { every: 5000 });
  const details = query.data;
  const group = details?.group ?? name;
  const verdict = useVerdicts(details ? [group] : [])(group);
  const View = tab === 'stores' ? Stores : tab === 'tasks' ? Tasks : TopologyView;
  return (
    <Page
      title={details?.query ? `Query ${details.query}` : name}
      facts={details && !query.error && (
        <>
          <State state={details.state} verdict={verdict} />
          {` · ${plural(details.members.length, 'member')} · lag ${plural(details.lag, 'record')}`}
          {details.unknown_partitions && ` without ${listed(details.unknown_partitions)}`}
        </>
      )}
      actions={details && (
        <>
          <ActionButton action="/application/reset" on={group} topics={details.internal_topics.map(({ topic }) => topic)}
            label="Reset" kind="danger">
            {(close) => <ResetDialog name={group} details={details} onClose={close} />}
          </ActionButton>
          <Link className="button" to={href(['groups', group])}>Open group</Link>
        </>
      )}
    >
      {details && <Explanation kind="group" name={group} />}
      {query.data && <Tabs base={['streams', name]} current={tab} tabs={[['topology', 'Topology'], ['stores', 'Stores'], ['tasks', 'Tasks']]} />}
      <Loaded query={query}>
        {(data) => (
          <>
            <Notes notes={data.notes} />
            {data.views.length > 0 && (
              <p>It runs the materialized <Link to={href(['sql', 'views'])}>views</Link> <Text value={data.views.join(', ')} />.</p>
            )}
            <View details={data} />
            <Command line={klamm('streams describe', [name])} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
