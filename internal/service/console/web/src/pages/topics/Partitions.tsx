import type { ReactNode } from 'react';
import { useGet, type Int64, type List, type Query } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, count, duration, numbered, offset, time, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Command } from '../../ui/Command';
import { PartitionBar, type Mark } from '../../ui/PartitionBar';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Pager, Table, useListParams } from '../../ui/Table';
import { Amount, Status } from '../../ui/Text';
import { GroupName, GroupState } from '../groups/GroupTable';
import { Verdict, useVerdicts } from '../groups/Verdict';
import type { GroupOffset } from '../groups/group';
import { AddPartitions, ChangeReplicas } from './Resize';
import { EmptyTopic, Trim } from './Trim';
import type { Partition, Topic } from './topic';

interface Reader {
  group: string;
  type: string;
  state: string;
  note: string;
  query: string;
  lag: Int64;
  lag_seconds: number | null;
  partitions: GroupOffset[];
}

function useReaders(topic: Topic): Query<List<Reader>> {
  return useGet<List<Reader>>('/topic/groups', { name: topic.name }, { every: 5000 });
}

function State({ of: { leader, replicas, isr } }: { of: Partition }): ReactNode {
  const behind = replicas.filter((node) => !isr?.includes(node));
  if (leader < 0) return <Status tone="error">It has no leader</Status>;
  if (behind.length === 0) return <Status tone="good">In sync</Status>;

  const verb = behind.length === 1 ? 'is' : 'are';
  return <Status tone="warning">{numbered('Node', behind)} {verb} out of sync</Status>;
}

/** The partitions of a topic, with a mark for each group. */
export function Partitions({ topic }: { topic: Topic }): ReactNode {
  const groups = useReaders(topic).data;
  const readers = groups?.items ?? [];
  const page = useListParams();
  const marks = (index: number): Mark[] =>
    readers.flatMap(({ group, partitions }) => partitions.filter((at) => at.partition === index).map((at) => ({ label: group, offset: at.committed_offset })));
  return (
    <>
      <div className="row">
        <AddPartitions topic={topic} />
        <ChangeReplicas topic={topic} />
        <span className="grow" />
        <Trim topic={topic} />
        <EmptyTopic topic={topic} />
      </div>
      <Notes notes={groups?.notes} />
      <Table label="Partitions" rows={topic.partitions.slice(page.offset, page.offset + page.limit)} rowKey={(p) => p.partition} columns={[
        { title: 'Partition', cell: (p) => <Link to={href(['topics', topic.name], { partition: p.partition })}>{p.partition}</Link> },
        { title: 'State', cell: (p) => <State of={p} /> },
        { title: 'Start', kind: 'number', cell: (p) => offset(p.start_offset) },
        {
          title: 'Groups', hint: 'A mark for each group; the coloured part is unread',
          cell: (p) => (groups ? <PartitionBar start={p.start_offset} end={p.end_offset} marks={marks(p.partition)} /> : unknown),
        },
        { title: 'End', kind: 'number', cell: (p) => offset(p.end_offset) },
        { title: 'Size', kind: 'number', cell: (p) => <Amount text={bytes(p.bytes)} /> },
        { title: 'Leader', kind: 'number', cell: (p) => offset(p.leader) },
        { title: 'Replicas', cell: (p) => p.replicas.join(', ') },
        { title: 'Last record', kind: 'code', cell: (p) => time(p.last_record_time) },
      ]} />
      <Pager total={topic.partitions.length} />
      <Command line={klamm('topic describe', [topic.name])} />
    </>
  );
}

function ReaderTable({ topic, readers }: { topic: Topic; readers: Reader[] }): ReactNode {
  const verdictOf = useVerdicts(readers.slice(0, 1000).map(({ group }) => group));
  if (readers.length === 0) {
    return (
      <Empty title="No group reads this topic" text="A group appears when it has committed an offset."
        command={klamm('consume', [topic.name], { g: 'billing', o: 'start' })} />
    );
  }

  return (
    <Table label="Groups" rows={readers} rowKey={({ group }) => group} columns={[
      {
        title: 'Group',
        cell: ({ group, query }) => <Link to={href(['groups', group])}><GroupName group={group} query={query} /></Link>,
      },
      { title: 'Progress', hint: 'In all its topics', cell: ({ group }) => <Verdict of={verdictOf(group)} /> },
      { title: 'Type', cell: ({ type }) => type },
      { title: 'State', cell: ({ state }) => <GroupState state={state} /> },
      { title: 'Partitions', kind: 'number', cell: ({ partitions }) => count(partitions.length) },
      { title: 'Lag in records', kind: 'number', cell: ({ lag }) => count(lag) },
      { title: 'Lag in time', kind: 'number', cell: ({ lag_seconds }) => <Amount text={duration(lag_seconds)} /> },
    ]} />
  );
}

/** The groups that read a topic. */
export function Readers({ topic }: { topic: Topic }): ReactNode {
  const query = useReaders(topic);
  const notes = query.data?.items.flatMap(({ note }) => note || []) ?? [];
  return (
    <>
      <Notes notes={[...new Set([...(query.data?.notes ?? []), ...notes])]} />
      <Loaded query={query}>{({ items }) => <ReaderTable topic={topic} readers={items} />}</Loaded>
    </>
  );
}
